package metrics

// RegisterOpts names the client's metrics.
type RegisterOpts struct{ RequestLatency, RequestResult any }

// Register does nothing.
func Register(RegisterOpts) {}
