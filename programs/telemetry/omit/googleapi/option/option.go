package option

// ClientOption sets nothing.
type ClientOption struct{}

// ServiceAccount is a kind of credentials.
const ServiceAccount = "service_account"

// WithScopes sets nothing.
func WithScopes(...string) ClientOption { return ClientOption{} }

// WithAuthCredentialsFile sets nothing.
func WithAuthCredentialsFile(_, _ string) ClientOption { return ClientOption{} }

// WithCredentials sets nothing.
func WithCredentials(any) ClientOption { return ClientOption{} }
