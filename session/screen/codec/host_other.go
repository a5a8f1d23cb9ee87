//go:build !linux

package codec

// The codec helper runs on Linux only, so these are stubs. Other systems have their own codecs,
// which come with their screen capture.
type (
	program       struct{}
	sharedPicture struct{ bytes []byte }
)

func newProgram([]byte, string) (*program, error)            { return nil, ErrMissing }
func newSharedPicture(int) (*sharedPicture, error)           { return nil, ErrMissing }
func (*program) startHelper(*sharedPicture) (*helper, error) { return nil, ErrMissing }
func (*program) close() error                                { return nil }
func (*sharedPicture) close() error                          { return nil }
