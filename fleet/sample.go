package fleet

// Sample is one reading of one series of a machine.
type Sample struct {
	// Name is the metric's, as Prometheus writes them.
	Name string
	// Thing is the value of the metric's one label, where it has one: a mount
	// point, a service, a disk.
	Thing string
	Value float64
}
