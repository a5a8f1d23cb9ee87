package script

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
)

// Label returns a script's name and version, such as "tidy@3". A starter script has no version, so
// its label is its name.
func Label(s *jobv1.LibraryScript) string {
	if s.GetVersion() == 0 {
		return s.GetName()
	}
	return fmt.Sprintf("%s@%d", s.GetName(), s.GetVersion())
}

// Bind checks parameter values and the names of secrets against the script's header, and returns
// the Work that runs the script. The Work sets every declared parameter, if only to the empty
// string, so that none is inherited from the login's environment. A script without a header accepts
// any parameters.
func Bind(s *jobv1.LibraryScript, values map[string]string, secrets, args []string) (*jobv1.Work, error) {
	// The name ends in the extension, by which machines may choose an interpreter.
	program := &jobv1.Script{Name: Label(s) + s.GetExtension(), Text: []byte(s.GetText()), Args: args}
	if s.GetCustomer() != "*" { // "*" stands for all customers
		program.Customer = s.GetCustomer()
	}
	work := &jobv1.Work{What: &jobv1.Work_Script{Script: program}, Parameters: map[string]string{}, Secrets: slices.Clone(secrets)}
	maps.Copy(work.Parameters, values)

	// Declared means that the script has a header, which must then name every parameter and secret
	// that is given.
	for _, name := range append(slices.Sorted(maps.Keys(values)), secrets...) {
		if s.GetDeclared() && findParameter(s, name) == nil {
			return nil, unknownParameterError(s, name)
		}
	}

	for _, p := range s.GetParameters() {
		name := p.GetName()
		givenAsSecret := slices.Contains(secrets, p.GetName())
		value, given := values[name]
		switch {
		case p.GetSecret() && given:
			return nil, fmt.Errorf("%s is a secret, and cannot be given as a parameter, which others can read", name)
		case !p.GetSecret() && givenAsSecret:
			return nil, fmt.Errorf("%s is not a secret: give it as a parameter", name)
		case p.GetSecret() && (givenAsSecret || p.GetRequired()):
			work.Secrets = append(work.Secrets, name)
		case p.GetRequired() && value == "":
			return nil, fmt.Errorf("the parameter %s is required", name)
		case value != "" && !allowsValue(p, value):
			return nil, fmt.Errorf("%s cannot be %.70q: it is one of %s", name, value, strings.Join(p.GetChoices(), ", "))
		case given && value == "" && p.GetDefaultValue() != "":
			// The empty value may come from an unset shell variable, so the caller may not want the
			// default.
			return nil, fmt.Errorf("%s is empty: leave it out to get its default", name)
		default:
			work.Parameters[name] = cmp.Or(value, p.GetDefaultValue())
		}
	}

	work.Secrets = slices.Compact(slices.Sorted(slices.Values(work.Secrets)))
	return work, nil
}

// Rebind repeats the checks of Bind on existing work, and returns a copy with the defaults filled
// in. It reads the header from the work's own script, so it needs no library. It returns work
// without a header unchanged.
func Rebind(work *jobv1.Work) (*jobv1.Work, error) {
	s, err := HeaderOf(work.GetScript())
	if err != nil {
		return nil, err
	}
	if !s.GetDeclared() {
		return work, nil
	}
	relaxForFile(s, work)

	values := maps.Clone(work.GetParameters())
	// Bind has set the secrets that were not given to the empty string.
	maps.DeleteFunc(values, func(name, value string) bool { return value == "" && findParameter(s, name).GetSecret() })
	bound, err := Bind(s, values, work.GetSecrets(), nil)
	if err != nil {
		return nil, err
	}
	for _, name := range bound.GetSecrets() {
		if !slices.Contains(work.GetSecrets(), name) {
			return nil, fmt.Errorf("the secret %s is required", name)
		}
	}

	work = proto.CloneOf(work)
	work.Parameters = bound.GetParameters()
	return work, nil
}

// relaxForFile relaxes the declarations s if work's script is not from the library. Such a file
// accepts undeclared variables, and any of its parameters may be given as a secret.
func relaxForFile(s *jobv1.LibraryScript, work *jobv1.Work) {
	name := work.GetScript().GetName()
	label := strings.TrimSuffix(name, Extension(name))
	if isFile := !versionedLabel.MatchString(label) && Starter(label) == nil; isFile {
		s.Declared = false
		s.Parameters = slices.DeleteFunc(s.GetParameters(), func(p *jobv1.ScriptParameter) bool {
			return !p.GetSecret() && slices.Contains(work.GetSecrets(), p.GetName())
		})
	}
}

// versionedLabel matches the Label of any library script except a starter script.
var versionedLabel = regexp.MustCompile(`^[a-z0-9-]+@\d+$`)

func findParameter(s *jobv1.LibraryScript, name string) *jobv1.ScriptParameter {
	for _, p := range s.GetParameters() {
		if p.GetName() == name {
			return p
		}
	}
	return nil
}

func allowsValue(p *jobv1.ScriptParameter, value string) bool {
	return len(p.GetChoices()) == 0 || slices.Contains(p.GetChoices(), value)
}

func unknownParameterError(s *jobv1.LibraryScript, name string) error {
	var names []string
	for _, p := range s.GetParameters() {
		names = append(names, p.GetName())
	}
	if len(names) == 0 {
		return fmt.Errorf("the script has no parameter %.70q: it takes none", name)
	}
	return fmt.Errorf("the script has no parameter %.70q: it takes %s", name, strings.Join(names, ", "))
}

// BindTest returns the work of one of a script's tests, and the values of its secrets.
func BindTest(s *jobv1.LibraryScript, t *jobv1.ScriptTest) (*jobv1.Work, map[string]string, error) {
	values := map[string]string{}
	secrets := map[string]string{}
	for name, value := range t.GetParameters() {
		if findParameter(s, name).GetSecret() {
			secrets[name] = value
		} else {
			values[name] = value
		}
	}

	work, err := Bind(s, values, slices.Sorted(maps.Keys(secrets)), t.GetArgs())
	for _, name := range work.GetSecrets() {
		if secrets[name] == "" {
			return nil, nil, fmt.Errorf("the test needs a made-up value for the secret %s", name)
		}
	}
	return work, secrets, err
}

// FailureReason returns the reason why the result r fails the test t, or "" if it passes.
func FailureReason(t *jobv1.ScriptTest, r *jobv1.Result) string {
	switch {
	case r == nil || r.Exit == nil:
		return cmp.Or(r.GetReason(), "it did not run to its end")
	case r.GetExit() != t.GetExit():
		return fmt.Sprintf("the exit code is %d, not %d", r.GetExit(), t.GetExit())
	case !outputContains(r.GetStdout(), t.GetStdout()):
		return fmt.Sprintf("standard output lacks %q", t.GetStdout())
	case !outputContains(r.GetStderr(), t.GetStderr()):
		return fmt.Sprintf("standard error lacks %q", t.GetStderr())
	}
	return ""
}

func outputContains(output []byte, text string) bool {
	return strings.Contains(strings.ReplaceAll(string(output), "\r\n", "\n"), text)
}
