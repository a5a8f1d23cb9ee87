package script

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
	"golang.org/x/text/unicode/norm"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/mesh/identity"
)

// Limits of a header. Sizes are in bytes.
const (
	maxHeader      = 16 << 10
	maxDescription = 500
	maxParameters  = 32
	maxTests       = 20
	maxWord        = 64
)

// Parse reads a text that Decode gave. The script has a name only if its header does.
func Parse(extension, text string) (*jobv1.LibraryScript, error) {
	if err := checkText(text); err != nil {
		return nil, err
	}
	switch {
	case Extension("a"+extension) != extension:
		return nil, fmt.Errorf("%.20q is not the extension of a file", extension)
	case !strings.HasPrefix(text, "#!") && strings.HasPrefix(strings.TrimSpace(text), "#!"):
		return nil, errors.New("#! has to be at the very beginning of the file: remove the blank space before it")
	case !strings.HasPrefix(text, "#!") && !slices.Contains([]string{"", ".sh", ".ps1", ".cmd", ".bat"}, extension):
		return nil, fmt.Errorf("a %s file has to name its interpreter in its first line, such as #!/usr/bin/env python3", extension)
	}
	s := &jobv1.LibraryScript{Extension: extension, Text: text, System: systemOf(extension, text)}
	lines := strings.Split(text, "\n")
	root, err := header(lines)
	if err != nil {
		return nil, err
	}
	if s.Declared = root != nil; !s.Declared {
		s.Description = describe(lines)
		s.Warning = warnOfNearHeader(lines)
		return s, nil
	}
	var r reader
	r.script(root, s)
	if r.err != nil {
		return nil, r.err
	}
	if s.Description == "" {
		s.Description, _ = synopsis(lines)
	}
	return s, nil
}

// The systems that a script can be for, as runtime.GOOS has them.
const (
	Linux   = "linux"
	Windows = "windows"
)

// systemOf is empty for a script that asks for PowerShell 7, which both can have.
func systemOf(extension, text string) string {
	switch job.LanguageOf(&jobv1.Script{Name: "script@1" + extension, Text: []byte(text)}) {
	case job.UnnamedLanguage, job.UnixScript:
		return Linux
	case job.PowerShell, job.Batch:
		return Windows
	case job.Pwsh:
	}
	return ""
}

// fence is what follows the dashes of a line such as "# --- warren".
func fence(line string) (label string, ok bool) {
	comment, isComment := strings.CutPrefix(strings.TrimSpace(line), "#")
	label, ok = strings.CutPrefix(strings.TrimSpace(comment), "---")
	return strings.ToLower(strings.TrimSpace(strings.Trim(label, "-"))), isComment && ok
}

// warnOfNearHeader names a line that was probably meant to begin a header, such as one with two
// dashes, or with the long dash that a word processor makes of three.
func warnOfNearHeader(lines []string) string {
	nearFence := regexp.MustCompile(`(?i)^[\s\pZ]*(#*|//|::|@?rem)[\s\pZ]*[\p{Pd}=_]+[\s\pZ]*warren[\s\pZ\p{Pd}=_:]*$`)
	at := slices.IndexFunc(lines, nearFence.MatchString)
	if at < 0 {
		return ""
	}
	return fmt.Sprintf("line %d begins no header, so the lines after it set no user and no parameters: write it as # --- warren", at+1)
}

// header returns the YAML between the fences, with the line numbers of the file. It is
// nil where there are none.
func header(lines []string) (*yaml.Node, error) {
	start := slices.IndexFunc(lines, func(line string) bool {
		label, ok := fence(line)
		return ok && label == "warren"
	})
	if start < 0 {
		return nil, nil
	}
	var text strings.Builder
	for _, line := range lines[start+1:] {
		if label, ok := fence(line); ok && label == "" {
			return decodeYAML(strings.Repeat("\n", start+1) + text.String())
		}
		comment, ok := strings.CutPrefix(strings.TrimSpace(line), "#")
		if !ok && comment != "" {
			break
		}
		comment = strings.ReplaceAll(comment, "\u00a0", " ") // as in text that is copied from a web page
		text.WriteString(strings.TrimPrefix(comment, " ") + "\n")
		if text.Len() > maxHeader {
			return nil, fmt.Errorf("line %d: a header may have at most %d KiB", start+1, maxHeader>>10)
		}
	}
	return nil, fmt.Errorf("line %d: the header has no end: close it with the line # ---", start+1)
}

func decodeYAML(text string) (*yaml.Node, error) {
	var doc, second yaml.Node
	dec := yaml.NewDecoder(strings.NewReader(text))
	switch err := dec.Decode(&doc); {
	case errors.Is(err, io.EOF):
		return &yaml.Node{Kind: yaml.MappingNode}, nil
	case err != nil:
		return nil, fmt.Errorf("%s; the header is YAML: indent with spaces, and quote text that has a colon", strings.TrimPrefix(err.Error(), "yaml: "))
	case !errors.Is(dec.Decode(&second), io.EOF):
		return nil, errors.New("the header has to be one YAML mapping: indent its first line like the other keys")
	}
	return doc.Content[0], nil
}

// reader walks a header, and keeps the first mistake. Values are taken as they are
// written, so that 010 and no stay text. Aliases are not followed.
type reader struct{ err error }

func (r *reader) fail(n *yaml.Node, format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf("line %d: %s", n.Line, fmt.Sprintf(format, args...))
	}
}

func isBlank(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Value == "" }

func (r *reader) pairs(n *yaml.Node, each func(key, value *yaml.Node)) {
	if n.Kind != yaml.MappingNode {
		if !isBlank(n) {
			r.fail(n, "expected lines of the form KEY: VALUE")
		}
		return
	}
	seen := map[string]bool{}
	for pair := range slices.Chunk(n.Content, 2) {
		key := r.text(pair[0])
		if seen[key] {
			r.fail(pair[0], "%.70q is there twice", key)
		}
		seen[key] = true
		each(pair[0], pair[1])
	}
}

func (r *reader) items(n *yaml.Node) []*yaml.Node {
	if n.Kind != yaml.SequenceNode {
		if !isBlank(n) {
			r.fail(n, "expected a list, such as [a, b] or lines that begin with -")
		}
		return nil
	}
	return n.Content
}

func (r *reader) text(n *yaml.Node) string {
	isNotPlainScalar := n.Kind != yaml.ScalarNode || n.Style&yaml.TaggedStyle != 0 || n.Anchor != ""
	if isNotPlainScalar || strings.ContainsRune(n.Value, 0) {
		r.fail(n, "expected text: put it in quotes")
	}
	return n.Value
}

func (r *reader) texts(n *yaml.Node) (out []string) {
	for _, item := range r.items(n) {
		out = append(out, r.text(item))
	}
	return out
}

// line is text that is shown in lists.
func (r *reader) line(n *yaml.Node, longest int) string {
	joiners := strings.NewReplacer("\u200c", "", "\u200d", "") // of emoji and Persian; they count as not printable
	text := strings.Join(strings.Fields(joiners.Replace(r.text(n))), " ")
	text = norm.NFC.String(text) // a letter with a separate accent would count as more bytes
	if !identity.ValidText(text, longest) {
		r.fail(n, "expected at most %d bytes of printable text", longest)
	}
	return text
}

func (r *reader) flag(n *yaml.Node) bool {
	word := strings.ToLower(r.text(n))
	if !slices.Contains([]string{"true", "yes", "false", "no"}, word) {
		r.fail(n, "expected true or false")
	}
	return word == "true" || word == "yes"
}

func (r *reader) script(n *yaml.Node, s *jobv1.LibraryScript) {
	var tests []*yaml.Node
	r.pairs(n, func(key, value *yaml.Node) {
		switch key.Value {
		case "name":
			if s.Name = r.text(value); !identity.ValidName(s.Name) {
				r.fail(value, "a name has up to %d of a-z, 0-9 and -", identity.MaxName)
			}
		case "description":
			s.Description = r.line(value, maxDescription)
		case "user":
			s.User = r.line(value, maxWord)
		case "parameters":
			r.pairs(value, func(name, p *yaml.Node) { s.Parameters = append(s.Parameters, r.parameter(name, p)) })
			if len(s.Parameters) > maxParameters {
				r.fail(key, "a script may have at most %d parameters", maxParameters)
			}
		case "tests":
			if tests = r.items(value); len(tests) > maxTests {
				r.fail(key, "a script may have at most %d tests", maxTests)
			}
		default:
			r.fail(key, "unknown key %.70q: a header has name, description, user, parameters and tests", key.Value)
		}
	})
	for _, test := range tests {
		s.Tests = append(s.Tests, r.test(test, s))
	}
}

func (r *reader) parameter(name, n *yaml.Node) *jobv1.ScriptParameter {
	p := &jobv1.ScriptParameter{Name: name.Value}
	r.pairs(n, func(key, value *yaml.Node) {
		switch key.Value {
		case "description":
			p.Description = r.line(value, maxDescription)
		case "required":
			p.Required = r.flag(value)
		case "secret":
			p.Secret = r.flag(value)
		case "default":
			p.DefaultValue = r.text(value)
		case "choices":
			p.Choices = r.texts(value)
		default:
			r.fail(key, "unknown key %.70q: a parameter has description, required, default, choices and secret", key.Value)
		}
	})
	switch {
	case !job.ValidVariable(p.Name):
		r.fail(name, "%.70q is not the name of a variable: use letters, digits and underscores", p.Name)
	case strings.HasPrefix(p.Name, "WARREN_"):
		r.fail(name, "names that begin with WARREN_ are warren's own")
	case p.Secret && (p.DefaultValue != "" || len(p.Choices) > 0):
		r.fail(name, "the secret %s can have neither a default nor choices: every technician can read them", p.Name)
	case p.Required && p.DefaultValue != "":
		r.fail(name, "%s is required and has a default: remove one of the two", p.Name)
	case slices.ContainsFunc(p.Choices, func(c string) bool { return c == "" || !identity.ValidText(c, maxDescription) }):
		r.fail(name, "each choice of %s has to be one line of text", p.Name)
	case p.DefaultValue != "" && !allows(p, p.DefaultValue):
		r.fail(name, "the default of %s is not among its choices", p.Name)
	}
	return p
}

func (r *reader) test(n *yaml.Node, s *jobv1.LibraryScript) *jobv1.ScriptTest {
	t := &jobv1.ScriptTest{Name: fmt.Sprintf("test %d", len(s.Tests)+1), Parameters: map[string]string{}}
	r.pairs(n, func(key, value *yaml.Node) {
		switch key.Value {
		case "name":
			t.Name = r.line(value, maxWord)
		case "parameters":
			r.pairs(value, func(name, v *yaml.Node) { t.Parameters[name.Value] = r.text(v) })
		case "args":
			t.Args = r.texts(value)
		case "exit":
			code, err := strconv.ParseUint(r.text(value), 10, 8)
			t.Exit = int32(code)
			if err != nil {
				r.fail(value, "an exit code is a number from 0 to 255")
			}
		case "stdout":
			t.Stdout = r.text(value)
		case "stderr":
			t.Stderr = r.text(value)
		default:
			r.fail(key, "unknown key %.70q: a test has name, parameters, args, exit, stdout and stderr", key.Value)
		}
	})
	if _, _, err := BindTest(s, t); err != nil {
		r.fail(n, "%v", err)
	}
	return t
}
