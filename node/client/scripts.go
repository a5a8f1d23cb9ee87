package client

import (
	"cmp"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/script"
	"warren/node/fault"
)

// MaxScriptFile is the largest file that can be added to the script library, in bytes.
const MaxScriptFile = script.MaxFile

// The outcomes of putting a script into the library.
const (
	ScriptAdded     = "added"
	ScriptChanged   = "changed"
	ScriptUnchanged = "unchanged"
)

// OthersScript is the reason of the error for a script that belongs to somebody else.
const OthersScript = "others-script"

// ParseScript parses a file as the script library does. file is a name without a directory, and may
// be empty. The name of the returned script may be empty too.
func ParseScript(file string, content []byte) (s *jobv1.LibraryScript, _ error) {
	text, err := script.Decode(content)
	if err == nil {
		s, err = script.Parse(script.Extension(file), text)
	}
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}

	s.Name = cmp.Or(s.GetName(), script.NameOf(file))
	return s, nil
}

// UserOfScript returns the user that the header of a job's script names, or "".
func UserOfScript(program *jobv1.Script) (string, error) {
	s, err := script.HeaderOf(program)
	if err != nil {
		return "", fault.New(fault.Invalid, "%s: %w", cmp.Or(program.GetName(), "the script"), err).Try("again once its header is corrected")
	}
	return s.GetUser(), nil
}

// ScriptLabel returns a script's name and version, such as "tidy@3", or only the name if the script
// has no version.
func ScriptLabel(s *jobv1.LibraryScript) string { return script.Label(s) }

// BindTest returns the work that runs one of a script's tests, and the values of its secrets.
func BindTest(s *jobv1.LibraryScript, t *jobv1.ScriptTest) (*jobv1.Work, map[string]string, error) {
	return script.BindTest(s, t)
}

// JudgeTest returns the reason why a run fails a test, or "" if it passes.
func JudgeTest(t *jobv1.ScriptTest, r *jobv1.Result) string { return script.FailureReason(t, r) }
