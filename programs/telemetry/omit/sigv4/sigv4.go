package sigv4

// SigV4Config is a section of Prometheus' configuration file.
type SigV4Config struct{}
