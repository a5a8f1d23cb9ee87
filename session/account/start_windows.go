package account

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"unicode/utf16"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Options are the Windows-specific settings for starting a program.
type Options struct {
	// Job contains the process from its first instruction, and all processes that it starts.
	Job *Job
	// Console is a pseudo console for the process, which replaces the Command's Files.
	Console windows.Handle
	// Flags are further creation flags. Without DETACHED_PROCESS or a Console, the process gets its
	// own console without a window. With CREATE_SUSPENDED the caller must resume the process.
	Flags uint32
}

// Start runs c as the account, in its profile folder and, for a logged-in person, on their desktop.
// c.Path must be absolute; see LookPath. If variable names differ only in case, the last one wins.
// The caller waits for the process.
func (a Account) Start(c Command) (*os.Process, error) { return a.StartWith(c, Options{}) }

// StartWith is Start with options. Windows only.
func (a Account) StartWith(c Command, o Options) (*os.Process, error) {
	program, line, err := commandLine(SystemFile("cmd.exe"), c.Path, c.Argv)
	if err != nil {
		return nil, err
	}
	if !filepath.IsAbs(program) || strings.ContainsRune(program+line+strings.Join(c.Env, ""), 0) {
		return nil, &fs.PathError{Op: "start", Path: c.Path, Err: fs.ErrInvalid}
	}

	attributes, err := windows.NewProcThreadAttributeList(1)
	if err != nil {
		return nil, err
	}
	defer attributes.Delete()

	startup := windows.StartupInfoEx{ProcThreadAttributeList: attributes.List()}
	startup.Cb = uint32(unsafe.Sizeof(startup))
	startup.Flags = windows.STARTF_USESTDHANDLES
	startup.Desktop = a.desktopName()
	flags := o.Flags | windows.CREATE_SUSPENDED | windows.CREATE_UNICODE_ENVIRONMENT | windows.EXTENDED_STARTUPINFO_PRESENT

	// Give the child either the pseudo console, or exactly its three standard handles.
	if o.Console != 0 {
		// The attribute is the handle itself, not its address.
		err = attributes.Update(windows.PROC_THREAD_ATTRIBUTE_PSEUDOCONSOLE, *(*unsafe.Pointer)(unsafe.Pointer(&o.Console)), unsafe.Sizeof(o.Console))
	} else {
		var handles []windows.Handle
		handles, err = inheritableHandles(c.Files)
		defer closeHandles(handles)
		if err != nil {
			return nil, err
		}

		startup.StdInput = handles[0]
		startup.StdOutput = handles[1]
		startup.StdErr = handles[2]
		err = attributes.Update(windows.PROC_THREAD_ATTRIBUTE_HANDLE_LIST, unsafe.Pointer(&handles[0]), uintptr(len(handles))*unsafe.Sizeof(handles[0]))
		if flags&(windows.DETACHED_PROCESS|windows.CREATE_NEW_CONSOLE) == 0 {
			flags |= windows.CREATE_NO_WINDOW
		}
	}
	if err != nil {
		return nil, err
	}

	// Create the process suspended, so that it joins the job before it runs.
	var created windows.ProcessInformation
	err = a.impersonate(func(token windows.Token) error {
		name := windows.StringToUTF16Ptr(program)
		text := windows.StringToUTF16Ptr(line)
		dir := windows.StringToUTF16Ptr(a.Directory())
		inheritHandles := o.Console == 0
		if isNodeUser := !a.Change; isNodeUser {
			return windows.CreateProcess(name, text, nil, nil, inheritHandles, flags, environmentBlock(c.Env), dir, &startup.StartupInfo, &created)
		}
		return windows.CreateProcessAsUser(token, name, text, nil, nil, inheritHandles, flags, environmentBlock(c.Env), dir, &startup.StartupInfo, &created)
	})
	if err != nil {
		return nil, &fs.PathError{Op: "start", Path: c.Path, Err: err}
	}
	defer closeHandles([]windows.Handle{created.Thread, created.Process})

	child, err := assignJobAndResume(created, o)
	if err != nil {
		_ = windows.TerminateProcess(created.Process, 1)
		return nil, fmt.Errorf("start %s: %w", c.Path, err)
	}
	return child, nil
}

func assignJobAndResume(created windows.ProcessInformation, o Options) (*os.Process, error) {
	if o.Job != nil {
		if err := o.Job.withHandle(func(h windows.Handle) error { return windows.AssignProcessToJobObject(h, created.Process) }); err != nil {
			return nil, err
		}
	}

	child, err := os.FindProcess(int(created.ProcessId)) // the open handle keeps the ID from being reused
	if err != nil || o.Flags&windows.CREATE_SUSPENDED != 0 {
		return child, err
	}
	if _, err := windows.ResumeThread(created.Thread); err != nil {
		return nil, errors.Join(err, child.Release())
	}
	return child, nil
}

// desktopName returns the child's desktop. nil selects the node's own. An empty name selects the
// desktop of a service account's logon session, since that account may not use the node's.
func (a Account) desktopName() *uint16 {
	switch {
	case !a.Change: // the node's own user
		return nil
	case a.SID == sidLocalService || a.SID == sidNetworkService:
		return new(uint16)
	}
	return windows.StringToUTF16Ptr(`winsta0\default`)
}

// inheritableHandles duplicates the three standard files for a child. The caller closes the
// returned handles, even after an error.
//
// They are inherited into a person's session too, although the reference of
// CreateProcessAsUser denies that this works: session/DESIGN.md has the evidence.
func inheritableHandles(files []*os.File) (handles []windows.Handle, _ error) {
	if len(files) != 3 {
		return nil, fmt.Errorf("a program inherits three files, not %d: %w", len(files), errors.ErrUnsupported)
	}
	defer runtime.KeepAlive(files)

	self := windows.CurrentProcess()
	for _, f := range files {
		var h windows.Handle
		if err := windows.DuplicateHandle(self, windows.Handle(f.Fd()), self, &h, 0, true, windows.DUPLICATE_SAME_ACCESS); err != nil {
			return handles, err
		}
		handles = append(handles, h)
	}
	return handles, nil
}

func closeHandles(handles []windows.Handle) {
	for _, h := range handles {
		_ = windows.CloseHandle(h)
	}
}

// indexByName indexes NAME=value by the name in upper case. Names may begin with "=".
func indexByName(environment []string) map[string]string {
	named := map[string]string{}
	for _, pair := range environment {
		if at := strings.IndexByte(pair[min(1, len(pair)):], '='); at >= 0 {
			named[strings.ToUpper(pair[:at+1])] = pair
		}
	}
	return named
}

// environmentBlock encodes the environment sorted by name, as CreateProcess demands.
func environmentBlock(environment []string) *uint16 {
	named := indexByName(environment)
	var block []uint16
	for _, name := range slices.Sorted(maps.Keys(named)) {
		block = append(append(block, utf16.Encode([]rune(named[name]))...), 0)
	}
	return &append(block, 0, 0)[0]
}

// LookPath finds a program with the account's rights. It searches the PATH of environment, or
// starts at the profile folder if command has a slash. Unlike cmd.exe it does not search the
// current folder. It returns fs.ErrNotExist if there is no such program. Windows only.
func (a Account) LookPath(command string, environment []string) (path string, _ error) {
	err := a.impersonate(func(windows.Token) error {
		_, list, _ := strings.Cut(indexByName(environment)["PATH"], "=")
		folders := filepath.SplitList(list)
		switch {
		case filepath.IsAbs(command):
			folders = []string{""}
		case strings.IndexAny(command, `\/`) == 0:
			folders = []string{filepath.VolumeName(a.Directory()) + `\`}
		case strings.ContainsAny(command, `\/`):
			folders = []string{a.Directory()}
		}

		extensions := []string{".com", ".exe", ".bat", ".cmd"}
		if filepath.Ext(command) != "" {
			extensions = slices.Insert(extensions, 0, "")
		}

		for _, folder := range folders {
			for _, extension := range extensions {
				if path = filepath.Join(folder, command+extension); !filepath.IsAbs(path) {
					continue
				}
				// Lstat: the aliases of Store apps are reparse points that cannot be opened.
				if info, err := os.Lstat(path); err == nil && !info.IsDir() {
					return nil
				}
			}
		}
		return &fs.PathError{Op: "find", Path: command, Err: fs.ErrNotExist}
	})
	if err != nil {
		return "", err
	}
	return path, nil
}

// CheckArguments returns ErrArguments if Start would. Windows only.
func (c Command) CheckArguments() error {
	_, _, err := commandLine("", c.Path, c.Argv)
	return err
}
