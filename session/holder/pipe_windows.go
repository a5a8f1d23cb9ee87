package holder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"strings"

	"golang.org/x/sys/windows"

	"warren/session/namedpipe"
)

// errStale means that the file with the pipe's name does not lead to a holder's pipe.
var errStale = errors.New("not a holder's pipe")

// pipe is the named pipe of a holder, the process that keeps terminals alive.
type pipe struct {
	name string
	// owner is the only account or group that may open the pipe.
	owner *windows.SID
}

// pipeAt returns the pipe whose random name suffix is in the file at path.
//
// The pipe of the service, or of an elevated node, belongs to Administrators, because the user's
// own SID would admit the user's unelevated programs. Windows lets only administrators create a
// pipe with that protected prefix.
func pipeAt(path string) (pipe, error) {
	suffix, err := readSuffix(path)
	if err != nil {
		return pipe{}, err
	}
	if suffix == "" || strings.Trim(suffix, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") != "" { // the alphabet of rand.Text
		return pipe{}, fmt.Errorf("%s: %w", path, errStale)
	}

	administrators, err := windows.CreateWellKnownSid(windows.WinBuiltinAdministratorsSid)
	if err != nil {
		return pipe{}, err
	}
	if member, err := windows.Token(0).IsMember(administrators); err != nil || member {
		return pipe{`\\.\pipe\ProtectedPrefix\Administrators\warren-holder-` + suffix, administrators}, err
	}

	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return pipe{}, err
	}
	return pipe{`\\.\pipe\warren-holder-` + suffix, user.User.Sid}, nil
}

// readSuffix reads the start of a file. Unlike os.ReadFile, it does not block the file's removal.
func readSuffix(path string) (string, error) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return "", err
	}

	const sharing = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	h, err := windows.CreateFile(name, windows.GENERIC_READ, sharing, nil, windows.OPEN_EXISTING, 0, 0)
	if err != nil {
		return "", &fs.PathError{Op: "open", Path: path, Err: err}
	}

	f := os.NewFile(uintptr(h), path)
	defer f.Close()
	suffix, err := io.ReadAll(io.LimitReader(f, 64))
	return string(suffix), err
}

func (p pipe) listen() (*namedpipe.Listener, error) {
	sd, err := windows.SecurityDescriptorFromString(fmt.Sprintf("O:%sD:P(A;;FA;;;%[1]s)", p.owner))
	if err != nil {
		return nil, err
	}
	return namedpipe.Listen(p.name, sd)
}

// dial connects to the pipe. It rejects a pipe that another user has created under the name of a
// killed holder.
func (p pipe) dial(ctx context.Context) (namedpipe.Conn, error) {
	return namedpipe.Dial(ctx, p.name, func(owner *windows.SID) error {
		if owner == nil || !owner.Equals(p.owner) {
			return fmt.Errorf("%s: %w", p.name, errStale)
		}
		return nil
	})
}

// pipeSocket is a connection of a pipe.
type pipeSocket struct{ net.Conn }

// CloseWrite does nothing. A pipe cannot be half closed. After a failed write it accepts no further
// writes anyway, and the other side's last messages must stay readable.
func (pipeSocket) CloseWrite() error { return nil }

// writeNow writes nothing, because a pipe has no non-blocking write.
func (pipeSocket) writeNow([]byte) int { return 0 }
