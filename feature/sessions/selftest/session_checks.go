package selftest

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/pkg/sftp"

	warrenv1 "warren/api/warren/v1"
	"warren/feature/sessions/terminal"
	"warren/node/client"
	"warren/node/fault"
	"warren/session"
	"warren/session/files"
	"warren/session/screen"
	"warren/session/screen/words"
	"warren/session/shell"
)

// outputHead keeps about the first 64 KiB of a device's output.
type outputHead []byte

func (o *outputHead) add(p []byte) {
	if len(*o) < 64<<10 {
		*o = append(*o, p...)
	}
}

func (t *tester) checkTerminal(ctx context.Context) (string, error) {
	token := rand.Text()
	open := &warrenv1.ShellOpen{
		Device: t.device.GetName(), User: t.userFor(ctx, shell.Verb), Reason: sessionReason,
		Terminal: true, Hold: true, Term: "xterm", Argv: []string{"sh", "-c", "test -t 1 && echo " + token},
	}
	if t.isWindows() {
		// CONOUT$ is the console itself, so the check fails if the output is only a pipe.
		open.Argv = []string{"cmd", "/c", "echo " + token + " >CONOUT$"}
	}

	var printed outputHead
	link, err := terminal.Open(ctx, t.Node, open, shell.Output{Stdout: printed.add, Stderr: printed.add}, nil)
	if err != nil {
		if fault.Of(err).Said.Code == fault.NoUser {
			t.missingUsers[open.GetUser()] = err
		}
		return "", err
	}
	defer link.Close()

	switch exit, err := link.Run(ctx); {
	case err != nil:
		return "", err
	case exit.Code != 0:
		return "", fmt.Errorf("%s ended with exit code %d", open.GetArgv()[0], exit.Code)
	case !bytes.Contains(printed, []byte(token)):
		return "", errors.New("the command's output did not come back")
	}
	return open.GetArgv()[0] + " answered in a terminal", nil
}

func (t *tester) checkFile(ctx context.Context) (string, error) {
	s, err := t.Node.OpenSession(ctx, client.SessionRequest{
		Device: t.device.GetName(), Verb: files.Verb, User: t.userFor(ctx, files.Verb), Reason: sessionReason, Payload: files.SFTPRequest(),
	})
	if err != nil {
		return "", err
	}
	defer s.Close()

	conn := session.Bytes(ctx, s)
	remote, err := sftp.NewClientPipe(conn, conn)
	if err != nil {
		return "", err
	}
	defer remote.Close()

	name := "warren-doctor-" + rand.Text() + ".tmp"
	file, err := remote.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL)
	if errors.Is(err, fs.ErrPermission) {
		return "", skipError("the user may not write to their home folder; choose another with --user")
	}
	if err != nil {
		return "", fmt.Errorf("create %s in the user's home folder: %w", name, err)
	}

	err = errors.Join(writeAndCompare(file), file.Close())
	if removeErr := remote.Remove(name); removeErr != nil {
		return "", fmt.Errorf("remove %s from the user's home folder by hand: %s", name, errors.Join(err, removeErr).Error())
	}
	return "a file was written, read back and removed", err
}

func writeAndCompare(file *sftp.File) error {
	sent := make([]byte, 64<<10)
	_, _ = rand.Read(sent)
	if _, err := file.Write(sent); err != nil {
		return fmt.Errorf("write a file: %w", err)
	}

	readBack, err := io.ReadAll(io.NewSectionReader(file, 0, int64(len(sent))+1))
	if err != nil {
		return fmt.Errorf("read the file back: %w", err)
	}
	if !bytes.Equal(readBack, sent) {
		return errors.New("the file came back with other content")
	}
	return nil
}

func (t *tester) checkScreenshot(ctx context.Context) (string, error) {
	if t.device.GetOwnership() == "byod" {
		return "", skipError("the machine is private, and its owner is not asked for a test")
	}
	s, err := t.Node.OpenSession(ctx, client.SessionRequest{Device: t.device.GetName(), Verb: screen.View, Reason: sessionReason, Transport: session.WebRTC})
	if err != nil {
		return "", err
	}
	defer s.Close()

	var ready *warrenv1.ScreenReady
	var endCode words.Code
	err = screen.AwaitFrame(ctx, s, func(e *warrenv1.ScreenEvent) {
		if e.GetReady() != nil {
			ready = e.GetReady()
		}
		if e.GetEnded() != nil {
			endCode = words.Code(e.GetEnded().GetCode())
		}
	})

	switch {
	case err == nil:
		return fmt.Sprintf("a frame of a screen with %d by %d pixels arrived", ready.GetWidth(), ready.GetHeight()), nil
	case slices.Contains([]words.Code{words.NoServer, words.NoDisplay, words.NoSession, words.NoMonitors}, endCode):
		return "", skipError("the machine has no display")
	// The screen is not available, or its user has not consented. Neither is a fault of the
	// machine.
	case slices.Contains([]words.Code{
		words.Locked, words.LoginScreen, words.SharingOff, words.OtherDisplays,
		words.SaidNo, words.JustSaidNo, words.NoAnswer, words.AskedAlready, words.NobodyToAsk,
	}, endCode):
		return "", skipError(err.Error())
	}
	return "", err
}
