//go:build !linux || !(amd64 || arm64)

package codec

// embeddedHelper fails, because the codec helper is not built for this platform.
func embeddedHelper() ([]byte, error) { return nil, ErrMissing }
