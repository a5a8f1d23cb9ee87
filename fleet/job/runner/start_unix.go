//go:build unix

package runner

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// startWork starts the wrapper shell for a job's command, script or action. The wrapper then waits
// for allowStart.
func (r *Runner) startWork(user User, work *jobv1.Work, variables []string, _ string, opts launchOptions) (*process, error) {
	argv, program, journal, err := r.commandFor(user, work, variables, opts.journal)
	defer program.Close()
	defer journal.Close()
	if err != nil {
		return nil, err
	}

	if user.Restrict != nil {
		argv = user.Restrict(argv)
	}

	output, err := opts.output.resetStatus()
	if err == nil {
		_, err = output.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, err
	}

	return startProcess(user, argv, variables, program, journal, output, opts.outlives)
}

// commandFor returns the command line for work, and the files that it inherits as descriptors 3 and
// 4.
func (r *Runner) commandFor(user User, work *jobv1.Work, variables []string, journalAt string) (argv []string, program, journal *os.File, err error) {
	switch what := work.GetWhat().(type) {
	case *jobv1.Work_Script:
		text := job.ScriptText(what.Script.GetText())
		if argv, err = interpreterOf(what.Script, text, variables); err != nil {
			return nil, nil, nil, err
		}

		var path string
		if path, program, err = r.storeScript(user, what.Script, text); err != nil {
			r.cfg.Log.Debug("a script was run from memory", "error", err)
			path = programPath
			if program, err = memoryFile("script"); err == nil {
				_, err = program.WriteAt(text, 0)
			}
		}
		return slices.Concat(argv, []string{path}, what.Script.GetArgs()), program, nil, err
	case *jobv1.Work_Action:
		if len(r.cfg.Helper) < 2 {
			return nil, nil, nil, errNoHelper
		}
		if program, err = os.Open(r.cfg.Helper[0]); err == nil {
			journal, err = openJournal(journalAt, what.Action)
		}
		return slices.Concat([]string{helperPath(r.cfg.Helper[0])}, r.cfg.Helper[2:], []string{helperArg}), program, journal, err
	}
	return work.GetCommand().GetArgv(), nil, nil, nil
}

// interpreterOf returns the command that runs a script. It never passes a Windows script to sh,
// which would run the lines that it understands.
func interpreterOf(s *jobv1.Script, text []byte, variables []string) ([]string, error) {
	words := parseShebang(text)
	hasPath := bytes.HasPrefix(text, []byte("#!")) && filepath.IsAbs(words[0]) && filepath.Base(words[0]) != "env"
	switch language := job.LanguageOf(s); {
	case hasPath, language == job.UnnamedLanguage, language == job.UnixScript:
		return words, nil
	case language == job.Batch:
		return nil, &Refusal{Reason: "this machine runs " + systemName + ", and the script is a batch file for Windows", Hint: "a shell script, or leave the machine out of the selection"}
	}

	for _, dir := range filepath.SplitList(valueOf(variables, "PATH")) {
		if path, err := exec.LookPath(dir + "/pwsh"); err == nil {
			return []string{path, "-NoLogo", "-NoProfile", "-NonInteractive", "-File"}, nil
		}
	}
	return nil, &Refusal{Reason: "the script is PowerShell, and this " + systemName + " machine has no pwsh", Hint: "install PowerShell there, name its path in the script's #! line, or leave the machine out of the selection"}
}

func valueOf(variables []string, name string) (value string) {
	if i := slices.IndexFunc(variables, isVariableNamed(name)); i >= 0 {
		_, value, _ = strings.Cut(variables[i], "=")
	}
	return value
}

// removeFiles does nothing on Unix, where removeUnusedScripts cleans up.
func removeFiles(string) {}
