package shell

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"sync"

	"golang.org/x/sys/windows"

	"warren/session/account"
)

const (
	// consoleHostArg is the first argument that makes the binary host a pseudo console.
	consoleHostArg = "host-terminal"
	// resizeSize is the length of a frameResize.
	resizeSize = 5
)

// consoleHostCommand returns the command that runs c on a pseudo console.
//
// Windows' own console host runs as the user who creates the console. If the node created it, it
// would run as LocalSystem, in another session, and take orders from the user's programs. So a
// second warren process creates the console, as the user and inside the job.
//
// The process that holds terminals can outlive an upgrade, and then starts the new binary. So
// neither these arguments nor the format of the sizes may change.
func consoleHostCommand(c account.Command, req request) (account.Command, error) {
	self, err := os.Executable()
	size := []string{strconv.Itoa(int(req.columns)), strconv.Itoa(int(req.rows))}
	return account.Command{Path: self, Argv: slices.Concat([]string{self, consoleHostArg}, size, []string{c.Path}, c.Argv), Env: c.Env}, err
}

// runHost is the main function of the process that hosts a terminal. For any other command line,
// isHelper is false. Its stdin and stdout carry the terminal's input and output. It reads resize
// frames from its stderr handle, and hangs up when they end. It exits with its program's exit code.
func runHost(args []string) (code int, isHelper bool) {
	if len(args) < 6 || args[1] != consoleHostArg {
		return 0, false
	}

	columns, _ := strconv.Atoi(args[2])
	rows, _ := strconv.Atoi(args[3])
	code, err := runOnConsole(clampDimension(columns), clampDimension(rows), account.Command{Path: args[4], Argv: args[5:], Env: os.Environ()})
	if err != nil {
		code = 126
		if failed, ok := errors.AsType[*startError](err); ok {
			code = failed.code
		}
		fmt.Fprintf(os.Stdout, "warren: %v\r\n", err)
	}
	return code, true
}

func runOnConsole(columns, rows uint16, c account.Command) (code int, _ error) {
	kernel := windows.NewLazySystemDLL("kernel32.dll")
	if kernel.NewProc("CreatePseudoConsole").Find() != nil {
		return 0, errors.New("terminals need Windows 10 1809 or Server 2019; a command without -t works here")
	}

	console := &pseudoConsole{}
	size := windows.Coord{X: int16(columns), Y: int16(rows)}
	if err := windows.CreatePseudoConsole(size, windows.Handle(os.Stdin.Fd()), windows.Handle(os.Stdout.Fd()), 0, &console.handle); err != nil {
		return 0, fmt.Errorf("create a pseudo console: %w", err)
	}
	defer console.close()

	// Re-enable Ctrl-C, because ignoring it is inherited from the process that started the node.
	_, _, _ = kernel.NewProc("SetConsoleCtrlHandler").Call(0, 0)

	dir, _ := os.Getwd()
	child, err := account.Account{Home: dir}.StartWith(c, account.Options{Console: console.handle})
	if err != nil {
		return 0, startFailure(c.Argv[0], err)
	}

	go console.applySizes(os.Stderr) // ends with the process
	state, err := child.Wait()
	if err != nil {
		return 0, err
	}
	return state.ExitCode(), nil
}

// pseudoConsole is a ConPTY. It is safe for concurrent use.
type pseudoConsole struct {
	mu     sync.Mutex
	handle windows.Handle // 0 once closed
}

// applySizes applies the resize frames that it reads, and closes the console when they end.
func (c *pseudoConsole) applySizes(sizes io.Reader) {
	defer c.close()
	for message := make([]byte, resizeSize); ; {
		if _, err := io.ReadFull(sizes, message); err != nil {
			return
		}
		if f, err := decodeFrame(message); err == nil && f.kind == frameResize {
			c.resize(f.columns, f.rows)
		}
	}
}

func (c *pseudoConsole) resize(columns, rows uint16) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.handle != 0 {
		_ = windows.ResizePseudoConsole(c.handle, windows.Coord{X: int16(columns), Y: int16(rows)})
	}
}

// close sends CTRL_CLOSE_EVENT to the programs on the console. Its last output follows.
func (c *pseudoConsole) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.handle != 0 {
		windows.ClosePseudoConsole(c.handle)
		c.handle = 0
	}
}
