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

// output keeps the beginning of what a device prints.
type output []byte

func (o *output) add(p []byte) {
	if len(*o) < 64<<10 {
		*o = append(*o, p...)
	}
}

func (t *tester) terminal(ctx context.Context) (string, error) {
	word := rand.Text()
	open := &warrenv1.ShellOpen{
		Device: t.device.GetName(), User: t.userFor(ctx, shell.Verb), Reason: reason,
		Terminal: true, Hold: true, Term: "xterm", Argv: []string{"sh", "-c", "test -t 1 && echo " + word},
	}
	if t.onWindows() {
		open.Argv = []string{"cmd", "/c", "echo " + word + " >CONOUT$"} // the console itself, which a pipe would not pass for
	}
	var printed output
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
	case !bytes.Contains(printed, []byte(word)):
		return "", errors.New("the command's output did not come back")
	}
	return open.GetArgv()[0] + " answered in a terminal", nil
}

func (t *tester) file(ctx context.Context) (string, error) {
	s, err := t.Node.OpenSession(ctx, client.SessionRequest{
		Device: t.device.GetName(), Verb: files.Verb, User: t.userFor(ctx, files.Verb), Reason: reason, Payload: files.SFTPRequest(),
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
		return "", skipped("the user may not write to their home folder; choose another with --user")
	}
	if err != nil {
		return "", fmt.Errorf("create %s in the user's home folder: %w", name, err)
	}
	err = errors.Join(writeAndCompare(file), file.Close())
	if left := remote.Remove(name); left != nil {
		return "", fmt.Errorf("remove %s from the user's home folder by hand: %s", name, errors.Join(err, left).Error())
	}
	return "a file was written, read back and removed", err
}

func writeAndCompare(file *sftp.File) error {
	sent := make([]byte, 64<<10)
	_, _ = rand.Read(sent)
	if _, err := file.Write(sent); err != nil {
		return fmt.Errorf("write a file: %w", err)
	}
	back, err := io.ReadAll(io.NewSectionReader(file, 0, int64(len(sent))+1))
	if err != nil {
		return fmt.Errorf("read the file back: %w", err)
	}
	if !bytes.Equal(back, sent) {
		return errors.New("the file came back with other content")
	}
	return nil
}

func (t *tester) screenshot(ctx context.Context) (string, error) {
	if t.device.GetOwnership() == "byod" {
		return "", skipped("the machine is private, and its owner is not asked for a test")
	}
	s, err := t.Node.OpenSession(ctx, client.SessionRequest{Device: t.device.GetName(), Verb: screen.View, Reason: reason, Transport: session.WebRTC})
	if err != nil {
		return "", err
	}
	defer s.Close()
	var ready *warrenv1.ScreenReady
	var ended words.Code
	err = screen.AwaitFrame(ctx, s, func(e *warrenv1.ScreenEvent) {
		if e.GetReady() != nil {
			ready = e.GetReady()
		}
		if e.GetEnded() != nil {
			ended = words.Code(e.GetEnded().GetCode())
		}
	})
	switch {
	case err == nil:
		return fmt.Sprintf("a frame of a screen with %d by %d pixels arrived", ready.GetWidth(), ready.GetHeight()), nil
	case slices.Contains([]words.Code{words.NoServer, words.NoDisplay, words.NoSession, words.NoMonitors}, ended):
		return "", skipped("the machine has no display")
	case slices.Contains([]words.Code{
		words.Locked, words.LoginScreen, words.SharingOff, words.OtherDisplays,
		words.SaidNo, words.JustSaidNo, words.NoAnswer, words.AskedAlready, words.NobodyToAsk,
	}, ended):
		return "", skipped(err.Error())
	}
	return "", err
}
