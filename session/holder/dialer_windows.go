package holder

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/windows"

	"warren/session/account"
)

// exitTimeout is how long End waits for a holder to hang up its terminals and exit.
const exitTimeout = 10 * time.Second

// dialExisting connects to a running holder, the process that keeps terminals alive. On Windows,
// d.Socket is a plain file with the random part of the name of the holder's pipe.
func (d *Dialer) dialExisting(ctx context.Context) (*Conn, error) {
	p, err := pipeAt(d.Socket)
	if err != nil {
		return nil, err
	}
	c, err := p.dial(ctx)
	if err != nil {
		return nil, err
	}
	return connOver(pipeSocket{c}), nil
}

// isNotRunning reports whether a dial error means that there is no holder. Windows denies access to
// a file that is being removed, and to another user's pipe. The last two errors come from a holder
// that is exiting.
func isNotRunning(err error) bool {
	causes := []error{fs.ErrNotExist, fs.ErrPermission, errStale, windows.ERROR_BROKEN_PIPE, windows.ERROR_PIPE_NOT_CONNECTED}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

// dialNew starts a holder and connects to it. Neither side polls for the other: the
// holder closes its output once it listens, and stays at least until its input ends.
func (d *Dialer) dialNew(ctx context.Context) (_ *Conn, err error) {
	input, theirInput, err := account.InputPipe()
	if err != nil {
		return nil, err
	}
	defer input.Close()

	output, theirOutput, err := account.OutputPipe()
	if err != nil {
		return nil, errors.Join(err, theirInput.Close())
	}
	defer output.Close()

	defer func() {
		if err != nil {
			_ = os.Remove(d.Socket) // makes a holder exit that starts too late
		}
	}()
	if err = os.WriteFile(d.Socket, []byte(rand.Text()), 0o600); err == nil {
		err = d.startHolder(theirInput, theirOutput)
	}
	if err := errors.Join(err, theirInput.Close(), theirOutput.Close()); err != nil {
		return nil, err
	}

	defer context.AfterFunc(ctx, func() { _ = output.SetReadDeadline(time.Now()) })()
	errorText, err := io.ReadAll(io.LimitReader(output, 1<<10))
	if err != nil {
		return nil, fmt.Errorf("wait for the holder: %w", err)
	}
	if len(errorText) > 0 {
		return nil, fmt.Errorf("the holder said %q", errorText)
	}
	return d.dialExisting(ctx)
}

// startHolder runs the holder without a console and, if that is allowed, outside the node's job
// object, so that the holder outlives both.
func (d *Dialer) startHolder(input, output *os.File) error {
	var nodeAccount account.Account // the zero Account is this process's user
	environment, err := nodeAccount.Environment()
	if err != nil {
		return err
	}

	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer null.Close()

	command := account.Command{
		Path: d.Helper[0], Argv: append(slices.Clone(d.Helper[1:]), holderArg, d.Socket), Files: []*os.File{input, output, null},
		Env: append(environment, "GOMAXPROCS=1"), // a keystroke then wakes one thread
	}
	child, err := nodeAccount.StartWith(command, account.Options{Flags: windows.DETACHED_PROCESS | windows.CREATE_BREAKAWAY_FROM_JOB})
	if errors.Is(err, windows.ERROR_ACCESS_DENIED) {
		child, err = nodeAccount.StartWith(command, account.Options{Flags: windows.DETACHED_PROCESS})
	}
	if err != nil {
		return err
	}
	return child.Release()
}

// End removes the socket file and waits until its holder has exited, and so no longer keeps the
// binary open. A holder that does not exit is killed, together with its terminals' programs. End
// exists only on Windows.
func End(ctx context.Context, socket string) error {
	process, found := processAt(ctx, socket)
	if found {
		defer func() { _ = windows.CloseHandle(process) }()
	}

	removeErr := os.Remove(socket)
	if !found {
		if errors.Is(removeErr, fs.ErrNotExist) {
			return nil
		}
		return removeErr
	}

	waitForExit := func() bool {
		state, _ := windows.WaitForSingleObject(process, uint32(exitTimeout.Milliseconds()))
		return state == windows.WAIT_OBJECT_0
	}
	if waitForExit() {
		return nil
	}
	if windows.TerminateProcess(process, 1) == nil && waitForExit() {
		return nil
	}
	return errors.Join(errors.New("the holder does not exit"), removeErr)
}

// processAt opens the holder process that serves a socket file's pipe.
func processAt(ctx context.Context, socket string) (process windows.Handle, found bool) {
	p, err := pipeAt(socket)
	if err != nil {
		return 0, false
	}
	c, err := p.dial(ctx)
	if err != nil {
		return 0, false
	}
	defer c.Close() // keeps the holder running, so its process ID is not reused

	var pid uint32
	if windows.GetNamedPipeServerProcessId(windows.Handle(c.Fd()), &pid) != nil {
		return 0, false
	}
	process, err = windows.OpenProcess(windows.SYNCHRONIZE|windows.PROCESS_TERMINATE, false, pid)
	if err != nil { // an administrator may wait for a SYSTEM process, but not kill it
		process, err = windows.OpenProcess(windows.SYNCHRONIZE, false, pid)
	}
	return process, err == nil
}
