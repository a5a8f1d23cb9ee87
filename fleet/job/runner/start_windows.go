package runner

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/windows"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/internal/winsys"
	"warren/fleet/job"
)

// batchExit is run after a batch file, since cmd /c alone loses the code of some uses of exit /b.
const batchExit = "@exit %errorlevel%\r\n"

// invocation is the command line, extra variables and script files that start a job's work.
type invocation struct {
	argv      []string
	variables map[string]string
	// files go into the run's folder.
	files map[string][]byte
}

// startWork creates the process for a job's command, script or action, suspended until allowStart.
func (r *Runner) startWork(user User, work *jobv1.Work, variables []string, mark string, opts launchOptions) (p *process, err error) {
	var invoked invocation
	var journal *os.File
	switch what := work.GetWhat().(type) {
	case *jobv1.Work_Script:
		invoked, err = invokeScript(user, what.Script, folderOf(mark), variables)
	case *jobv1.Work_Action:
		if len(r.cfg.Helper) < 2 {
			return nil, errNoHelper
		}
		invoked.argv = slices.Concat(r.cfg.Helper[:1], r.cfg.Helper[2:], []string{helperArg})
		journal, err = openJournal(opts.journal, what.Action)
		defer journal.Close()
	default:
		invoked, err = invokeCommand(user, work.GetCommand().GetArgv(), variables)
	}
	if err != nil {
		return nil, err
	}

	output, err := opts.output.resetStatus()
	if err != nil {
		return nil, err
	}
	if p, err = startProcess(user, invoked.argv, mergeEnvironment(variables, invoked.variables), journal, output, mark, opts.outlives); err != nil {
		return nil, err
	}

	if err := p.writeRunFiles(invoked.files); err != nil {
		p.release(attemptIsOver)
		return nil, fmt.Errorf("write the script: %w", err)
	}
	return p, nil
}

func folderOf(mark string) string { return winsys.TempPath("job-" + mark) }

// removeFiles removes a run's folder. Files that a virus scanner still has open stay until the node
// restarts.
func removeFiles(mark string) {
	if mark != "" {
		_ = os.RemoveAll(folderOf(mark))
	}
}

// writeRunFiles writes files into a new folder, which the program's user can only read.
func (p *process) writeRunFiles(files map[string][]byte) error {
	if len(files) == 0 {
		return nil
	}

	var token windows.Token
	if err := windows.OpenProcessToken(p.handles[programHandle], windows.TOKEN_QUERY, &token); err != nil {
		return err
	}
	defer token.Close()
	user, err := token.GetTokenUser()
	if err != nil {
		return err
	}
	access, err := winsys.PrivateAccess("(A;OICI;GRGX;;;" + user.User.Sid.String() + ")")
	if err != nil {
		return err
	}

	dir := folderOf(p.record.GetMark())
	if err := windows.CreateDirectory(windows.StringToUTF16Ptr(dir), access); err != nil {
		return &os.PathError{Op: "mkdir", Path: dir, Err: err}
	}
	for name, text := range files {
		err = cmp.Or(err, os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	return err
}

func invokeScript(user User, s *jobv1.Script, dir string, variables []string) (invocation, error) {
	shell := winsys.SystemFile(`WindowsPowerShell\v1.0\powershell.exe`)
	switch job.LanguageOf(s) {
	case job.UnnamedLanguage:
		return invocation{}, &Refusal{Reason: "this machine runs Windows, and the script does not say what it is written in", Hint: "a file named .ps1 or .cmd, or the first line #!powershell or #!cmd"}
	case job.UnixScript:
		return invocation{}, &Refusal{Reason: "this machine runs Windows, and the script is for Linux", Hint: "a .ps1 or .cmd script, or leave the machine out of the selection"}
	case job.Batch:
		line, argVariables, err := batchCall(winsys.SystemFile("chcp.com"), filepath.Join(dir, batchName(s)), filepath.Join(dir, "end.cmd"), s.GetArgs())
		argv := []string{winsys.SystemFile("cmd.exe"), "/d", "/q", "/e:on", "/v:off", "/c", line}
		return invocation{argv, argVariables, map[string][]byte{batchName(s): batchText(s.GetText(), winsys.FromANSI), "end.cmd": []byte(batchExit)}}, err
	case job.Pwsh:
		programs, _ := windows.KnownFolderPath(windows.FOLDERID_ProgramFiles, 0) // after an error, pwsh may still be in PATH
		var err error
		if shell, err = user.LookPath(filepath.Join(programs+`\`, `PowerShell\7\pwsh.exe`), variables); err != nil {
			shell, err = user.LookPath("pwsh.exe", variables)
		}
		if err != nil {
			return invocation{}, &Refusal{Reason: "the script's first line asks for PowerShell 7, which is not installed", Hint: "the first line #!powershell, for Windows PowerShell"}
		}
	case job.PowerShell:
	}

	args, argVariables := powerShellCall(filepath.Join(dir, "script.ps1"), s.GetArgs())
	return invocation{append([]string{shell}, args...), argVariables, map[string][]byte{"script.ps1": powerShellText(s.GetText(), winsys.FromANSI)}}, nil
}

func invokeCommand(user User, argv, variables []string) (invocation, error) {
	path, err := user.LookPath(argv[0], variables)
	if errors.Is(err, fs.ErrNotExist) {
		err = &Refusal{
			Reason: fmt.Sprintf("this Windows machine has no program %.200q", argv[0]),
			Hint:   "its full path; for what is built into a shell, -- cmd /c COMMAND or -- powershell -Command COMMAND",
		}
	}
	return invocation{argv: append([]string{path}, argv[1:]...)}, err
}

// removeUnusedScripts does nothing on Windows, where each run removes its own files.
func (*Runner) removeUnusedScripts() {}

// checkScript does nothing on Windows, where startWork already looks up the interpreter.
func (*Runner) checkScript(job.Accepted) error { return nil }
