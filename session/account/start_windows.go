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

// Options are what only Windows asks when a program starts.
type Options struct {
	// Job holds the process from its first instruction, and all that it starts.
	Job *Job
	// Console is a pseudo console that it runs on, in place of the Command's Files.
	Console windows.Handle
	// Flags are further creation flags. Without DETACHED_PROCESS or a Console it gets
	// a console of its own that has no window. With CREATE_SUSPENDED the caller resumes it.
	Flags uint32
}

// Start runs c as the account, in its profile folder, and for a person on their
// desktop. c.Path is absolute; see LookPath. Of variables whose names differ in case
// only, the last counts. The caller waits for the process.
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
	startup.Desktop = a.desktop()
	flags := o.Flags | windows.CREATE_SUSPENDED | windows.CREATE_UNICODE_ENVIRONMENT | windows.EXTENDED_STARTUPINFO_PRESENT
	if o.Console != 0 {
		// The attribute is the handle itself, not its address.
		err = attributes.Update(windows.PROC_THREAD_ATTRIBUTE_PSEUDOCONSOLE, *(*unsafe.Pointer)(unsafe.Pointer(&o.Console)), unsafe.Sizeof(o.Console))
	} else {
		var handles []windows.Handle
		handles, err = inheritable(c.Files)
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
	var made windows.ProcessInformation
	err = a.impersonate(func(token windows.Token) error {
		name := windows.StringToUTF16Ptr(program)
		text := windows.StringToUTF16Ptr(line)
		dir := windows.StringToUTF16Ptr(a.Directory())
		if !a.Change {
			return windows.CreateProcess(name, text, nil, nil, o.Console == 0, flags, environmentBlock(c.Env), dir, &startup.StartupInfo, &made)
		}
		return windows.CreateProcessAsUser(token, name, text, nil, nil, o.Console == 0, flags, environmentBlock(c.Env), dir, &startup.StartupInfo, &made)
	})
	if err != nil {
		return nil, &fs.PathError{Op: "start", Path: c.Path, Err: err}
	}
	defer closeHandles([]windows.Handle{made.Thread, made.Process})
	child, err := resume(made, o)
	if err != nil {
		_ = windows.TerminateProcess(made.Process, 1)
		return nil, fmt.Errorf("start %s: %w", c.Path, err)
	}
	return child, nil
}

func resume(made windows.ProcessInformation, o Options) (*os.Process, error) {
	if o.Job != nil {
		if err := o.Job.use(func(h windows.Handle) error { return windows.AssignProcessToJobObject(h, made.Process) }); err != nil {
			return nil, err
		}
	}
	child, err := os.FindProcess(int(made.ProcessId)) // the open handle keeps the number its own
	if err != nil || o.Flags&windows.CREATE_SUSPENDED != 0 {
		return child, err
	}
	if _, err := windows.ResumeThread(made.Thread); err != nil {
		return nil, errors.Join(err, child.Release())
	}
	return child, nil
}

// desktop is nil for the node's own, and empty for that of a service account's
// logon session, since it may not use the node's.
func (a Account) desktop() *uint16 {
	switch {
	case !a.Change:
		return nil
	case a.SID == sidLocalService || a.SID == sidNetworkService:
		return new(uint16)
	}
	return windows.StringToUTF16Ptr(`winsta0\default`)
}

// inheritable copies the three standard files. The caller closes what it gives,
// also after an error.
//
// They are inherited into a person's session too, although the reference of
// CreateProcessAsUser denies that this works: session/DESIGN.md has the evidence.
func inheritable(files []*os.File) (handles []windows.Handle, _ error) {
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

// byName indexes NAME=value by the name in upper case. Names may begin with "=".
func byName(environment []string) map[string]string {
	named := map[string]string{}
	for _, pair := range environment {
		if at := strings.IndexByte(pair[min(1, len(pair)):], '='); at >= 0 {
			named[strings.ToUpper(pair[:at+1])] = pair
		}
	}
	return named
}

// environmentBlock is sorted, as CreateProcess demands.
func environmentBlock(environment []string) *uint16 {
	named := byName(environment)
	var block []uint16
	for _, name := range slices.Sorted(maps.Keys(named)) {
		block = append(append(block, utf16.Encode([]rune(named[name]))...), 0)
	}
	return &append(block, 0, 0)[0]
}

// LookPath finds a program as the account sees it: by the PATH of environment, or
// from its profile folder where command has a slash. Unlike cmd.exe it does not look
// in the current folder. Where there is none it gives fs.ErrNotExist. Windows only.
func (a Account) LookPath(command string, environment []string) (path string, _ error) {
	err := a.impersonate(func(windows.Token) error {
		_, list, _ := strings.Cut(byName(environment)["PATH"], "=")
		folders := filepath.SplitList(list)
		switch {
		case filepath.IsAbs(command):
			folders = []string{""}
		case strings.IndexAny(command, `\/`) == 0:
			folders = []string{filepath.VolumeName(a.Directory()) + `\`}
		case strings.ContainsAny(command, `\/`):
			folders = []string{a.Directory()}
		}
		endings := []string{".com", ".exe", ".bat", ".cmd"}
		if filepath.Ext(command) != "" {
			endings = slices.Insert(endings, 0, "")
		}
		for _, folder := range folders {
			for _, ending := range endings {
				if path = filepath.Join(folder, command+ending); !filepath.IsAbs(path) {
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

// CheckArguments gives ErrArguments if Start would. Windows only.
func (c Command) CheckArguments() error {
	_, _, err := commandLine("", c.Path, c.Argv)
	return err
}
