package virtual

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"warren/session/account"
	"warren/session/detach"
	"warren/session/login"
	"warren/session/screen"
	"warren/session/screen/words"
)

// This file runs a virtual X display, so that a machine without a desktop can serve remote desktop
// sessions. The node is this process, warren's agent. A *screen.Unavailable is an error whose Said
// field holds a translatable message for the technician.

const (
	// startTimeout is how long Xvfb may take to start. It needs about a second, and longer on a
	// busy machine.
	startTimeout = 30 * time.Second
	// stopGracePeriod is how long a program has to exit between SIGTERM and SIGKILL.
	stopGracePeriod = 2 * time.Second
)

// minSize and maxSize limit the display's size, in pixels.
func minSize() image.Point { return image.Pt(320, 240) }
func maxSize() image.Point { return image.Pt(7680, 4320) }

// windowManagers returns the supported window managers in order of preference.
func windowManagers() []string {
	return []string{"openbox", "icewm", "jwm", "matchbox-window-manager", "xfwm4", "metacity", "fluxbox", "twm"}
}

// server is a running virtual display: Xvfb and a window manager.
type server struct {
	name string // ":5"
	quit chan struct{}
	done chan struct{} // closed when both programs have exited
}

func (s *server) hasEnded() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// stop ends the display and waits for its programs to exit.
func (s *server) stop() {
	close(s.quit)
	<-s.done
}

// findPrograms returns the paths of Xvfb and of a window manager.
func findPrograms() (xvfb, manager string, err error) {
	if xvfb, err = exec.LookPath("Xvfb"); err != nil {
		return "", "", &screen.Unavailable{Said: words.NoXvfb.Say()}
	}
	for _, name := range windowManagers() {
		if manager, err = exec.LookPath(name); err == nil {
			return xvfb, manager, nil
		}
	}
	return "", "", &screen.Unavailable{Said: words.NoWindows.Say()} // "no window manager is installed"
}

// Missing returns an error that says what to install if this machine lacks a program for a virtual
// display, and otherwise nil.
func Missing() error {
	_, _, err := findPrograms()
	return err
}

// desktopUser is the local account that runs the display.
type desktopUser struct {
	*user.User
	uid, gid   uint32
	credential *syscall.Credential // nil for the node's own account
}

// resolveUser looks up the configured user, which must not be root. A node that is not root can use
// only its own account.
func resolveUser(name string, nodeUID int) (desktopUser, error) {
	if nodeUID != 0 {
		me, err := user.Current()
		if err != nil {
			return desktopUser{}, err
		}
		if name != me.Username {
			// A desktop of the node's own user can read the node's keys, so that user must be
			// named explicitly.
			return desktopUser{}, &screen.Unavailable{Said: words.VirtualAsNode.Say(me.Username)}
		}
		return desktopUser{User: me, uid: uint32(nodeUID), gid: uint32(os.Getgid())}, nil
	}

	if name == "" { // a node that runs as root must be told which user to use
		return desktopUser{}, &screen.Unavailable{Said: words.VirtualAsWhom.Say()}
	}
	u, err := user.Lookup(name)
	if err != nil {
		return desktopUser{}, &screen.Unavailable{Said: words.VirtualNoUser.Say(name)}
	}

	out := desktopUser{User: u}
	ids := make([]uint32, 2)
	for i, s := range []string{u.Uid, u.Gid} {
		n, err := strconv.ParseUint(s, 10, 32)
		if err != nil {
			return desktopUser{}, err
		}
		ids[i] = uint32(n)
	}
	out.uid = ids[0]
	out.gid = ids[1]
	if out.uid == 0 {
		return desktopUser{}, &screen.Unavailable{Said: words.VirtualRoot.Say()}
	}

	out.credential = &syscall.Credential{Uid: out.uid, Gid: out.gid}
	out.credential.Groups, err = account.Groups(u)
	return out, err
}

// startServer starts a display that runs until stop is called. ctx limits only the start.
func startServer(ctx context.Context, cfg Config, want screen.Want) (*server, error) {
	xvfb, manager, err := findPrograms()
	if err != nil {
		return nil, err
	}
	owner, err := resolveUser(cfg.User, os.Geteuid())
	if err != nil {
		return nil, err
	}
	if err := cfg.checkAccount(ctx, want); err != nil {
		return nil, err
	}

	s := &server{quit: make(chan struct{}), done: make(chan struct{})}
	started := make(chan error, 1)
	run := func() error {
		dir, err := makePrivateDir(owner)
		if err != nil {
			return err
		}
		defer func() { _ = os.RemoveAll(dir) }()
		return s.run(cfg, owner, dir, xvfb, manager, want.Size, started)
	}

	go func() { // ends after quit, or when Xvfb does; stop waits for it
		defer close(s.done)
		// The kernel kills the programs when the thread that started them exits (Pdeathsig).
		// Keeping that thread means that they die with the node, and not before.
		runtime.LockOSThread()
		var err error
		if cfg.HostFiles { // escape the service manager's restricted view of the file system
			err = detach.Files(run)
		} else {
			err = run()
		}
		if err != nil {
			cfg.Log.Warn("virtual display ended", "err", err)
			select {
			case started <- err: // reaches the caller if the display never started
			default:
			}
		}
	}()

	select {
	case err = <-started:
	case <-time.After(startTimeout):
		err = errors.New("it takes too long")
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		s.stop()
		return nil, &screen.Unavailable{Said: words.VirtualFailed.Say(err.Error())}
	}

	cfg.Log.Info("virtual display started", "display", s.name, "user", owner.Username)
	return s, nil
}

// authorityFile is the name of the file with the cookie that admits clients to the display.
const authorityFile = "key"

// makePrivateDir creates the user's private folder with the authority file. It changes the folder's
// owner last, because the owner could plant symbolic links that redirect root's writes.
func makePrivateDir(owner desktopUser) (string, error) {
	dir, err := os.MkdirTemp("", "warren-display-")
	if err != nil {
		return "", err
	}

	err = writeAuthority(filepath.Join(dir, authorityFile), owner)
	if err == nil && owner.credential != nil {
		err = os.Lchown(dir, int(owner.uid), int(owner.gid))
	}
	if err != nil {
		return "", errors.Join(err, os.RemoveAll(dir))
	}
	return dir, nil
}

// chooseSize returns the display's size for a viewer's size, which is zero if unknown.
func chooseSize(size image.Point) image.Point {
	if size.X <= 0 || size.Y <= 0 {
		return image.Pt(1920, 1080)
	}
	return image.Pt(min(max(size.X, minSize().X), maxSize().X), min(max(size.Y, minSize().Y), maxSize().Y))
}

// run starts Xvfb and the window manager, and sends nil on started once both run. It then waits
// until the display is stopped or Xvfb exits.
func (s *server) run(cfg Config, owner desktopUser, dir, xvfb, manager string, size image.Point, started chan<- error) error {
	size = chooseSize(size)
	authority := filepath.Join(dir, authorityFile)
	numberReader, numberWriter, err := os.Pipe()
	if err != nil {
		return err
	}
	defer numberReader.Close()

	xvfbCmd := s.newCommand(owner, dir, xvfb, "-displayfd", "3", "-auth", authority, "-nolisten", "tcp", "-noreset",
		"-screen", "0", fmt.Sprintf("%dx%dx24", size.X, size.Y))
	xvfbCmd.ExtraFiles = []*os.File{numberWriter}
	err = xvfbCmd.Start()
	numberWriter.Close()
	if err != nil {
		return err
	}

	xvfbExited := make(chan error, 1)
	go func() { xvfbExited <- xvfbCmd.Wait() }() // ends with Xvfb, which the deferred call stops
	defer func() { stopProcessGroup(xvfbCmd, xvfbExited) }()

	// Xvfb writes its display number to the pipe.
	_ = numberReader.SetReadDeadline(time.Now().Add(startTimeout))
	readDone := make(chan struct{})
	go func() { // interrupts the read on quit, and ends with the read
		select {
		case <-s.quit:
			_ = numberReader.SetReadDeadline(time.Now())
		case <-readDone:
		}
	}()
	number, err := bufio.NewReader(numberReader).ReadString('\n')
	close(readDone)
	number = strings.TrimSpace(number)
	if _, parseErr := strconv.Atoi(number); err != nil || parseErr != nil {
		return errors.New("the X server did not say its display")
	}
	s.name = ":" + number

	managerCmd := s.newCommand(owner, dir, manager)
	managerCmd.Env = append(managerCmd.Env, "DISPLAY="+s.name, "XAUTHORITY="+authority)
	if err := managerCmd.Start(); err != nil {
		return err
	}
	managerExited := make(chan error, 1)
	go func() { managerExited <- managerCmd.Wait() }() // ends with the manager

	// Move the display's programs out of the node's service, so that those left running live on as
	// if they had been started from a terminal. They are recognised by their XAUTHORITY variable.
	description := "Virtual display " + s.name + " of " + owner.Username
	detached := detach.Programs{Scope: filepath.Base(dir), Says: description, Mark: "XAUTHORITY=" + authority}
	go func() { _ = detached.Leave() }() // it takes a moment, and ends by itself
	defer func() { stopProcessGroup(managerCmd, managerExited) }()

	started <- nil

	// The display survives its window manager. An exit result is put back into its channel, because
	// the deferred stopProcessGroup waits for it.
	for {
		select {
		case <-s.quit:
			return nil
		case err := <-xvfbExited:
			xvfbExited <- err
			return fmt.Errorf("the X server: %w", errors.Join(err, screen.ErrGone))
		case err := <-managerExited:
			cfg.Log.Warn("window manager of the virtual display ended", "err", err)
			managerExited <- err
			select {
			case <-s.quit:
				return nil
			case err := <-xvfbExited:
				xvfbExited <- err
				return fmt.Errorf("the X server: %w", errors.Join(err, screen.ErrGone))
			}
		}
	}
}

// newCommand prepares a program of the display. It gets the environment of a login, and none of
// the node's variables except the path.
func (s *server) newCommand(owner desktopUser, dir, name string, arguments ...string) *exec.Cmd {
	c := exec.Command(name, arguments...) //nolint:noctx // stopProcessGroup ends it, with a grace period
	c.Dir = dir
	home := owner.HomeDir
	if info, err := os.Stat(home); err != nil || !info.IsDir() {
		home = dir
	}

	env := login.Variables{}
	env.Set("LANG=C.UTF-8")
	// Unlike terminals, it gets neither XDG_RUNTIME_DIR nor the user's bus. With them, programs
	// would open on that user's Wayland desktop, if there is one.
	env.Account(owner.Username, home, owner.uid) // the user's variables, such as HOME
	env.Machine(login.Files())                   // the system-wide variables
	c.Env = env.List()

	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL, Credential: owner.credential}
	return c
}

// stopProcessGroup sends SIGTERM to a program's process group, and SIGKILL after the grace period.
// exited delivers the result of c.Wait.
func stopProcessGroup(c *exec.Cmd, exited chan error) {
	_ = syscall.Kill(-c.Process.Pid, syscall.SIGTERM)
	select {
	case <-exited:
	case <-time.After(stopGracePeriod):
		_ = syscall.Kill(-c.Process.Pid, syscall.SIGKILL)
		<-exited
	}
}

// writeAuthority creates an X authority file (Xau(7)) with a random cookie for any display number.
func writeAuthority(path string, owner desktopUser) error {
	var key [16]byte
	rand.Read(key[:]) // never fails, see crypto/rand
	const wild = 0xffff
	b := binary.BigEndian.AppendUint16(nil, wild)
	for _, field := range [][]byte{nil, nil, []byte("MIT-MAGIC-COOKIE-1"), key[:]} {
		b = binary.BigEndian.AppendUint16(b, uint16(len(field)))
		b = append(b, field...)
	}

	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err == nil && owner.credential != nil {
		err = f.Chown(int(owner.uid), int(owner.gid))
	}
	return errors.Join(err, f.Close())
}
