//go:build unix

package shell

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"warren/internal/disk"
	"warren/session"
	"warren/session/account"
	"warren/session/detach"
)

const (
	// agentParent holds the sockets of forwarded SSH agents. It is not $TMPDIR, which the session's
	// user may be unable to access.
	agentParent  = "/tmp"
	agentFolders = "warren-agent-*"
	agentName    = "agent.sock"
	// agentFolderMode is set last, so it also marks a folder as complete.
	agentFolderMode = 0o711
	// agentAnswerTime bounds how long a program waits for the technician's side.
	agentAnswerTime = 30 * time.Second
)

// agentListener is the socket of a forwarded SSH agent, which only one user can connect to. The
// node keeps owning its folder, so the user cannot swap the files that the node later removes.
type agentListener struct {
	*net.UnixListener
	folder *os.File // locked while in use
}

// serveAgent forwards the user's programs to the technician's SSH agent until the session ends.
// Each program gets a side connection: an extra TCP connection, which the technician's side opens.
func (k *Kind) serveAgent(ctx context.Context, s session.Stream, r session.Request, user account.Account) error {
	if r.Accept == nil {
		return invalidRequest("an agent needs side connections")
	}

	// Under a service manager the node may have a private /tmp. detach.Files then runs a function
	// with the machine's real file system, which the user's programs see.
	withUsersTmp := func(f func() error) error { return f() }
	if k.hostFiles {
		withUsersTmp = detach.Files
	}
	var l *agentListener
	if err := withUsersTmp(func() (err error) {
		l, err = listenAgent(agentParent, user)
		return err
	}); err != nil {
		return errors.Join(err, &session.EndError{Reason: "the device cannot create a socket in " + agentParent, Unavailable: true})
	}

	if r.Note != nil { // for the audit log
		r.Note("forwarded an SSH agent")
	}

	// Only the device sends in this session, so any message from the technician is an error.
	err := session.Work{
		Take: func(context.Context, []byte) error { return fmt.Errorf("message to an agent's socket: %w", errFrame) },
		Run:  func(ctx context.Context) error { return l.forwardPrograms(ctx, s, r) },
	}.Serve(ctx, s)
	return errors.Join(err, withUsersTmp(l.closeAndRemove))
}

func listenAgent(parent string, user account.Account) (*agentListener, error) {
	removeStaleAgents(parent)
	dir, err := os.MkdirTemp(parent, agentFolders)
	if err != nil {
		return nil, err
	}

	l := &agentListener{}
	if l.folder, err = lockFolder(dir); err != nil {
		return nil, errors.Join(err, os.Remove(dir))
	}
	if err := l.listenFor(user); err != nil {
		return nil, errors.Join(err, l.closeAndRemove())
	}
	return l, nil
}

func (l *agentListener) socketPath() string { return filepath.Join(l.folder.Name(), agentName) }

func (l *agentListener) listenFor(user account.Account) (err error) {
	if l.UnixListener, err = net.ListenUnix("unix", &net.UnixAddr{Name: l.socketPath()}); err != nil {
		return err
	}
	l.SetUnlinkOnClose(false) // Close may run on a thread that sees another /tmp

	if err := os.Chmod(l.socketPath(), 0o600); err != nil {
		return err
	}
	if isOtherUser := user.Change; isOtherUser {
		if err := os.Chown(l.socketPath(), int(user.UID), int(user.GID)); err != nil {
			return err
		}
	}
	return l.folder.Chmod(agentFolderMode)
}

func (l *agentListener) closeAndRemove() error {
	defer l.folder.Close()
	if l.UnixListener != nil {
		_ = l.Close()
	}
	_ = unix.Unlinkat(int(l.folder.Fd()), agentName, 0) // if it stays, Rmdir fails
	return unix.Rmdir(l.folder.Name())
}

// forwardPrograms sends the socket's path, and then connects each program that dials the socket to
// the technician's agent.
func (l *agentListener) forwardPrograms(ctx context.Context, s session.Stream, r session.Request) error {
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { _ = l.Close() })
	var programs errgroup.Group
	programs.SetLimit(maxAgentConns)
	defer func() {
		cancel()
		_ = programs.Wait() // none fails
	}()

	if err := s.Send(ctx, []byte(l.socketPath())); err != nil {
		return err
	}

	for {
		program, err := l.AcceptUnix()
		if err != nil {
			return err
		}
		side, err := callAgent(ctx, s, r)
		if err != nil {
			_ = program.Close()
			continue
		}

		programs.Go(func() error {
			defer context.AfterFunc(ctx, func() {
				_ = program.Close()
				_ = side.Close()
			})()
			_ = session.Join(program, side) // both ends see a failure themselves
			return nil
		})
	}
}

// callAgent asks the technician's side for a connection to its agent, and waits for it.
func callAgent(ctx context.Context, s session.Stream, r session.Request) (session.Conn, error) {
	if err := s.Send(ctx, []byte(agentCall)); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, agentAnswerTime)
	defer cancel()
	side, _, err := r.Accept(ctx)
	return side, err
}

func lockFolder(dir string) (*os.File, error) {
	folder, err := os.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	if err := disk.Lock(folder, disk.FirstByte); err != nil {
		return nil, errors.Join(err, folder.Close())
	}
	return folder, nil
}

// removeStaleAgents removes the sockets that killed nodes of this user have left behind.
func removeStaleAgents(parent string) {
	dirs, _ := filepath.Glob(filepath.Join(parent, agentFolders))
	for _, dir := range dirs {
		var stat unix.Stat_t
		if unix.Lstat(dir, &stat) != nil || int(stat.Uid) != os.Geteuid() || stat.Mode&0o777 != agentFolderMode {
			continue
		}
		// A running node holds its folder's lock, so a folder that can be locked is stale.
		if folder, err := lockFolder(dir); err == nil {
			_ = (&agentListener{folder: folder}).closeAndRemove()
		}
	}
}
