package codec

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"warren/internal/executable"
)

// program is the executable of the codec helper, in an unnamed file. The helper is the sandboxed
// child process that encodes a remote desktop's video.
type program struct{ file *os.File }

func newProgram(binary []byte, dir string) (*program, error) {
	file, err := executable.Create("warren-codec", dir, bytes.NewReader(binary))
	if err != nil {
		return nil, fmt.Errorf("unpack the codec helper: %w", err)
	}
	defer file.Close()

	// Move the descriptor above the numbers that the child uses for its own files.
	high, err := unix.FcntlInt(file.Fd(), unix.F_DUPFD_CLOEXEC, 64)
	if err != nil {
		return nil, fmt.Errorf("make room for the codec helper: %w", err)
	}
	return &program{os.NewFile(uintptr(high), "warren-codec")}, nil
}

func (p *program) close() error {
	if p == nil {
		return nil
	}
	return p.file.Close()
}

// sharedPicture is the picture to encode, in memory that the helper can read but cannot write,
// shrink or grow.
type sharedPicture struct {
	file  *os.File
	bytes []byte
}

func newSharedPicture(size int) (*sharedPicture, error) {
	fd, err := unix.MemfdCreate("warren-picture", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING|unix.MFD_NOEXEC_SEAL)
	if errors.Is(err, unix.EINVAL) { // older kernels lack MFD_NOEXEC_SEAL
		fd, err = unix.MemfdCreate("warren-picture", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	}
	if err != nil {
		return nil, fmt.Errorf("make room for the picture: %w", err)
	}

	s := &sharedPicture{file: os.NewFile(uintptr(fd), "warren-picture")}
	if err = unix.Ftruncate(fd, int64(size)); err == nil {
		s.bytes, err = unix.Mmap(fd, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	}
	if err == nil {
		_, err = unix.FcntlInt(uintptr(fd), unix.F_ADD_SEALS, unix.F_SEAL_SEAL|unix.F_SEAL_SHRINK|unix.F_SEAL_GROW|unix.F_SEAL_FUTURE_WRITE)
	}
	if err != nil {
		_ = s.close()
		return nil, fmt.Errorf("make room for the picture: %w", err)
	}
	return s, nil
}

func (s *sharedPicture) close() error {
	if s == nil {
		return nil
	}

	var err error
	if s.bytes != nil {
		err = unix.Munmap(s.bytes)
		s.bytes = nil
	}
	return errors.Join(err, s.file.Close())
}

// startHelper starts a helper process, in its own namespaces if that is permitted.
func (p *program) startHelper(s *sharedPicture) (*helper, error) {
	const namespaces = syscall.CLONE_NEWNET | syscall.CLONE_NEWIPC | syscall.CLONE_NEWUTS | syscall.CLONE_NEWPID | syscall.CLONE_NEWNS
	flags := []uintptr{namespaces, 0} // try with namespaces, and then without
	if os.Geteuid() != 0 {
		flags[0] |= syscall.CLONE_NEWUSER
	}

	var h *helper
	var err error
	for _, f := range flags {
		if h, err = p.startInNamespaces(s, f); err == nil {
			return h, nil
		}
	}
	return nil, err
}

func (p *program) startInNamespaces(s *sharedPicture, namespaces uintptr) (*helper, error) {
	childIn, commands, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("start the codec helper: %w", err)
	}
	responses, childOut, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start the codec helper: %w", err), childIn.Close(), commands.Close())
	}

	cmd := &exec.Cmd{
		Path: "/proc/self/fd/" + strconv.Itoa(int(p.file.Fd())), Args: []string{"warren-codec"}, Env: []string{}, Dir: "/",
		Stdin: childIn, Stdout: childOut, ExtraFiles: []*os.File{s.file},
		SysProcAttr: &syscall.SysProcAttr{Cloneflags: namespaces, Setsid: true},
	}
	h := &helper{commands: commands, responses: responses, exited: make(chan struct{})}

	started := make(chan error, 1)
	go func() {
		// The helper dies with the thread that started it, so this goroutine reserves the thread
		// until the helper has ended.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		defer close(h.exited)

		err := cmd.Start()
		h.process = cmd.Process
		_ = childIn.Close()
		_ = childOut.Close()
		started <- err
		if err == nil {
			h.exitErr = cmd.Wait()
		}
	}()

	if err := <-started; err != nil {
		return nil, errors.Join(fmt.Errorf("start the codec helper: %w", err), commands.Close(), responses.Close())
	}
	return h, nil
}
