package pam

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"warren/session/account"
)

// An su process keeps a user's PAM session open, because a static binary cannot load PAM. To start
// a program in that session, this binary runs again as a helper. The helper copies what PAM has
// applied to su, such as limits and groups, becomes the user, and executes the program.

const (
	// helperArg makes this binary run as the helper, which enters the PAM session and then executes
	// the user's program. The home folder, the program's path and its argv follow.
	helperArg = "enter-login"
	// helperSocket is the descriptor on which the helper gets its request. It responds with exec's
	// error number, with the text of another error, or on success with execMarker alone.
	helperSocket = 3
	// execMarker is written just before exec, so that the helper's death is not taken for success.
	execMarker = "!"
)

// request is sent to the helper in addition to its arguments. Su is the PID of the su process.
type request struct {
	Su, UID, GID, Umask int
	// Environment is separated by zero bytes. The helper runs as root, so it must not
	// have these variables itself.
	Environment []byte
}

// Start runs c as the session's user, inside the PAM session. The command must have three files.
// If exec fails, the error is its syscall.Errno. Any other error is ErrNoSession.
func (s *Session) Start(c account.Command) (*os.Process, error) {
	ours, theirs, err := socketPair()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoSession, err)
	}
	defer ours.Close()

	user := s.cfg.Account
	// The helper starts as this process's user, root.
	child, err := account.Account{Home: "/"}.Start(account.Command{
		Path: s.cfg.Helper[0], Argv: slices.Concat(s.cfg.Helper[1:], []string{helperArg, user.Home, c.Path}, c.Argv),
		Files: append(slices.Clone(c.Files), theirs), Terminal: c.Terminal,
		Env: []string{"GOMAXPROCS=1", "GOGC=off"}, // its threads count towards the user's limit of processes
	})
	_ = theirs.Close()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoSession, err)
	}

	// The helper waits for its request, so the utmp entry exists before the program starts.
	if s.cfg.Terminal != nil {
		s.record = recordLogin(s.cfg, child.Pid)
	}

	_ = ours.SetDeadline(time.Now().Add(s.cfg.Timeout)) // this end supports deadlines
	err = askHelper(ours, request{
		Su: s.su.Pid, UID: int(user.UID), GID: int(user.GID), Umask: s.umask, Environment: []byte(strings.Join(c.Env, "\x00")),
	})
	if err != nil {
		_ = child.Kill()
		_, _ = child.Wait()
		s.record.logOut()
		s.record = nil
		return nil, err
	}
	return child, nil
}

// askHelper returns nil once the helper has executed the program.
func askHelper(socket *os.File, r request) error {
	message, _ := json.Marshal(r) // numbers and bytes always encode
	if _, err := socket.Write(message); err != nil {
		return fmt.Errorf("%w: %w", ErrNoSession, err)
	}

	response, err := io.ReadAll(socket)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("%w: the program did not start in time, perhaps because the home folder hangs", ErrNoSession)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoSession, err)
	}

	switch string(response) {
	case execMarker:
		return nil
	case "":
		return fmt.Errorf("%w: the login's process ended early, perhaps at a limit", ErrNoSession)
	}
	if errno, err := strconv.Atoi(strings.TrimPrefix(string(response), execMarker)); err == nil {
		return syscall.Errno(errno)
	}
	return fmt.Errorf("%w: %s", ErrNoSession, response)
}

// RunHelper is the main function of the helper process, and returns only if it cannot execute the
// program. For any other command line it does nothing, and isHelper is false.
func RunHelper(args []string) (code int, isHelper bool) {
	if len(args) < 5 || args[1] != helperArg {
		return 0, false
	}

	syscall.CloseOnExec(helperSocket)
	socket := os.NewFile(helperSocket, "socket")
	var r request
	if json.NewDecoder(socket).Decode(&r) != nil {
		fmt.Fprintf(os.Stderr, "warren: %s is only for the node to run\n", helperArg)
		return 2, true
	}

	runtime.LockOSThread() // mounts, priority and login UID belong to a thread
	if errno, err := r.enterAndExec(args[2], args[3], args[4:]); err != nil {
		fmt.Fprint(socket, err)
	} else {
		fmt.Fprint(socket, int(errno))
	}
	return 1, true
}

// enterAndExec enters the session and replaces this process with the program. It returns an Errno
// if the program cannot be run, and an error if entering the session fails.
func (r request) enterAndExec(home, path string, argv []string) (syscall.Errno, error) {
	// syscall.Exec would allocate these later, when the user's limits may leave Go no
	// memory. None of the strings can hold a zero byte.
	rawPath, _ := syscall.BytePtrFromString(path)
	rawArgv, _ := syscall.SlicePtrFromStrings(argv)
	rawEnvironment, _ := syscall.SlicePtrFromStrings(strings.Split(string(r.Environment), "\x00"))
	homeWarning := fmt.Appendf(nil, "warren: the home folder %q cannot be entered, so this starts in /\n", home)

	// Kernels without auditing, and some containers, have no login UID to set.
	_ = os.WriteFile(fmt.Sprintf("/proc/self/task/%d/loginuid", syscall.Gettid()), fmt.Append(nil, uint32(r.UID)), 0)
	if err := inheritFromSu(r.Su); err != nil {
		return 0, err
	}
	syscall.Umask(r.Umask)
	if err := syscall.Setgid(r.GID); err != nil {
		return 0, os.NewSyscallError("setgid", err)
	}
	if err := syscall.Setuid(r.UID); err != nil {
		return 0, os.NewSyscallError("setuid", err)
	}

	if err := syscall.Chdir(home); err != nil && !errors.Is(err, syscall.ENOENT) { // the caller reports a missing home
		if !filepath.IsAbs(path) { // from /, a relative path would name another program
			return syscall.EACCES, nil
		}
		_, _ = syscall.Write(syscall.Stderr, homeWarning)
	}

	_, _ = syscall.Write(helperSocket, []byte(execMarker)) // without it the caller ends this process
	_, _, errno := syscall.RawSyscall(syscall.SYS_EXECVE,
		uintptr(unsafe.Pointer(rawPath)), uintptr(unsafe.Pointer(&rawArgv[0])), uintptr(unsafe.Pointer(&rawEnvironment[0])))
	return errno, nil
}
