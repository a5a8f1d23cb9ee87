//go:build linux && (amd64 || arm64)

package codec

// embeddedHelper returns the compressed executable of the codec helper.
func embeddedHelper() ([]byte, error) {
	packed, err := built.ReadFile(helperFile)
	if err != nil {
		return nil, ErrMissing
	}
	return packed, nil
}
