package remotefs

import (
	"errors"
	"io/fs"
	"regexp"
	"strconv"
	"strings"

	"github.com/pkg/sftp"

	"warren/node/fault"
	"warren/session"
)

var (
	errInvalidResponse = errors.New("the device's answer is not valid")
	errNoSize          = errors.New("its size is unknown")
	errTooDeep         = errors.New("too many levels of folders")
)

// statusCause extracts the OS's error message from the text of an sftp.StatusError. That message is
// needed because SFTP version 3 has no code for a full disk.
var statusCause = regexp.MustCompile(`([^:"]*)" \(\w+\)$`)

// toFault converts the error of an operation on p into a fault.Error, with a hint (Try) and a code
// that pages translate (Says). It returns nil if err is nil.
func toFault(p Path, err error) error {
	var known *fault.Error
	name := p.base()
	switch {
	case err == nil:
		return nil
	case errors.As(err, &known):
		return known
	case errors.Is(err, sftp.ErrSSHFxConnectionLost), errors.Is(err, session.ErrLost), fault.KindOf(err) == fault.Unavailable:
		return connectionLostError()
	case errors.Is(err, fs.ErrNotExist):
		return fault.New(fault.NotFound, "%q does not exist", name).Try("reload the folder").Says(fault.FileMissing, name)
	case errors.Is(err, fs.ErrPermission):
		return fault.New(fault.Denied, "%q: permission denied", name).Try("another user").Says(fault.FileDenied, name)
	case errors.Is(err, fs.ErrExist):
		return fault.New(fault.Conflict, "%q already exists", name).Try("another name").Says(fault.FileExists, name)
	}

	cause := err.Error()
	if m := statusCause.FindStringSubmatch(cause); m != nil {
		cause = strings.TrimSpace(m[1])
	}
	cause = cause[:min(len(cause), 200)]

	if strings.EqualFold(cause, "no space left on device") || strings.HasSuffix(cause, "quota exceeded") {
		return fault.New(fault.Conflict, "the device has no space left for %q", name).Try("free some space there").Says(fault.DiskFull, name)
	}
	return fault.New(fault.Conflict, "%q: %s", name, cause).Says(fault.FileFailed, name, cause)
}

func connectionLostError() error {
	return fault.New(fault.Unavailable, "the connection to the device was lost").Try("again in a moment").Says(fault.ConnectionLost)
}

func notRegularError(p Path) error {
	return fault.New(fault.Invalid, "%q is not a regular file", p.base()).Says(fault.NotAFile, p.base())
}

// linkExistsError adds what the link points to, by which the page tells it from a file.
func linkExistsError(p, to Path) error {
	text, _ := to[:min(len(to), 255)].MarshalText() // never fails
	return fault.New(fault.Conflict, "%q already exists, as a link to %.255q", p.base(), to).Try("another name").
		Says(fault.FileExists, p.base(), string(text))
}

func changedError(p Path) error {
	return fault.New(fault.Conflict, "%q has changed on the device", p.base()).Try("load it again").Says(fault.FileChanged, p.base())
}

func tooManyEntriesError(p Path) error {
	return fault.New(fault.Invalid, "%q has more than %d entries", p.base(), maxEntries).Try("warren cp, or a terminal").
		Says(fault.TooManyFiles, p.base(), strconv.Itoa(maxEntries))
}
