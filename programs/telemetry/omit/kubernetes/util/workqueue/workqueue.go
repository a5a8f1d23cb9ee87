package workqueue

// The kinds of a queue's metrics.
type (
	CounterMetric       any
	GaugeMetric         any
	HistogramMetric     any
	SettableGaugeMetric any
)

// SetProvider does nothing.
func SetProvider(any) {}
