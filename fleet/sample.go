package fleet

// Sample is one reading of one series of a machine.
type Sample struct {
	// Name is the name of the metric, in Prometheus's style.
	Name string
	// LabelValue is the value of the metric's only label: a mount point, a service or a disk. It is
	// empty if the metric has no label.
	LabelValue string
	Value      float64
}
