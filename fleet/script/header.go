package script

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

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

// Parse parses a script's text, as Decode returns it. extension is the result of Extension for the
// script's file. The script has a name only if its header gives one.
func Parse(extension, text string) (*jobv1.LibraryScript, error) {
	if err := checkText(text); err != nil {
		return nil, err
	}
	switch {
	// The extension is valid if Extension finds it again in a file name that ends in it.
	case Extension("a"+extension) != extension:
		return nil, fmt.Errorf("%.20q is not the extension of a file", extension)
	case !strings.HasPrefix(text, "#!") && strings.HasPrefix(strings.TrimSpace(text), "#!"):
		return nil, errors.New("#! has to be at the very beginning of the file: remove the blank space before it")
	case !strings.HasPrefix(text, "#!") && !slices.Contains([]string{"", ".sh", ".ps1", ".cmd", ".bat"}, extension):
		return nil, fmt.Errorf("a %s file has to name its interpreter in its first line, such as #!/usr/bin/env python3", extension)
	}

	s := &jobv1.LibraryScript{Extension: extension, Text: text, System: systemOf(extension, text)}
	lines := strings.Split(text, "\n")
	if err := parseHeader(lines, s); err != nil {
		return nil, err
	}
	switch {
	case !s.Declared:
		s.Description = guessDescription(lines)
		s.Warning = mistypedFenceWarning(lines)
	case s.Description == "":
		s.Description, _ = findSynopsis(lines)
	}
	return s, nil
}

// parseHeader reads the header among a script's lines into s, and sets s.Declared if there is one.
func parseHeader(lines []string, s *jobv1.LibraryScript) error {
	root, err := decodeHeader(lines)
	if root == nil {
		return err
	}

	s.Declared = true
	var r headerReader
	r.readHeader(root, s)
	return r.err
}

// HeaderOf returns what the header of a job's script declares. Only the header has to be UTF-8, since
// the rest of a file may be in a code page, or be an archive.
func HeaderOf(program *jobv1.Script) (*jobv1.LibraryScript, error) {
	// An archive begins at the latest with the first zero byte, and may hold scripts of its own.
	text, _, _ := strings.Cut(string(job.ScriptText(program.GetText())), "\x00")
	s := &jobv1.LibraryScript{}
	return s, parseHeader(strings.Split(text, "\n"), s)
}

// The operating systems that a script can be written for, as runtime.GOOS names them.
const (
	Linux   = "linux"
	Windows = "windows"
)

// systemOf returns the operating system that a script is written for. It returns "" for a script
// that asks for PowerShell 7, which both systems can have.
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

// parseFence reports whether line is a fence, such as "# --- warren", and returns the label that
// follows the dashes, in lower case. The closing fence has an empty label.
func parseFence(line string) (label string, ok bool) {
	comment, isComment := strings.CutPrefix(strings.TrimSpace(line), "#")
	label, ok = strings.CutPrefix(strings.TrimSpace(comment), "---")
	return strings.ToLower(strings.TrimSpace(strings.Trim(label, "-"))), isComment && ok
}

// mistypedFenceWarning returns a warning about a line that was probably meant to begin a header, or
// "" if there is none. Such a line may have two dashes, or the long dash into which a word
// processor turns three.
func mistypedFenceWarning(lines []string) string {
	nearFence := regexp.MustCompile(`(?i)^[\s\pZ]*(#*|//|::|@?rem)[\s\pZ]*[\p{Pd}=_]+[\s\pZ]*warren[\s\pZ\p{Pd}=_:]*$`)
	index := slices.IndexFunc(lines, nearFence.MatchString)
	if index < 0 {
		return ""
	}
	return fmt.Sprintf("line %d begins no header, so the lines after it set no user and no parameters: write it as # --- warren", index+1)
}

// decodeHeader decodes the YAML between the fences. It returns nil if the script has no header.
func decodeHeader(lines []string) (*yaml.Node, error) {
	start := slices.IndexFunc(lines, func(line string) bool {
		label, ok := parseFence(line)
		return ok && label == "warren"
	})
	if start < 0 {
		return nil, nil
	}

	var text strings.Builder
	for i, line := range lines[start+1:] {
		if label, ok := parseFence(line); ok && label == "" {
			// The leading newlines give the YAML nodes the line numbers of the file.
			return decodeYAML(strings.Repeat("\n", start+1) + text.String())
		}

		comment, ok := strings.CutPrefix(strings.TrimSpace(line), "#")
		// A line of code ends the comment before the header was closed.
		if !ok && comment != "" {
			break
		}
		if !utf8.ValidString(comment) {
			return nil, fmt.Errorf("line %d: the header is not UTF-8 text: save the file as UTF-8, or keep the header to ASCII", start+i+2)
		}
		// Text that is copied from a web page has no-break spaces.
		comment = strings.ReplaceAll(comment, "\u00a0", " ")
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

// headerReader reads the YAML nodes of a header, and keeps the first error. It takes values as they
// are written, so that "010" and "no" stay text. It does not follow YAML aliases.
type headerReader struct{ err error }

// fail records an error at the line of n, unless there is an earlier error.
func (r *headerReader) fail(n *yaml.Node, format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf("line %d: %s", n.Line, fmt.Sprintf(format, args...))
	}
}

func isBlank(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Value == "" }

func (r *headerReader) forEachPair(n *yaml.Node, visit func(key, value *yaml.Node)) {
	if n.Kind != yaml.MappingNode {
		if !isBlank(n) {
			r.fail(n, "expected lines of the form KEY: VALUE")
		}
		return
	}

	seen := map[string]bool{}
	for pair := range slices.Chunk(n.Content, 2) {
		key := r.readText(pair[0])
		if seen[key] {
			r.fail(pair[0], "%.70q is there twice", key)
		}
		seen[key] = true
		visit(pair[0], pair[1])
	}
}

func (r *headerReader) readList(n *yaml.Node) []*yaml.Node {
	if n.Kind != yaml.SequenceNode {
		if !isBlank(n) {
			r.fail(n, "expected a list, such as [a, b] or lines that begin with -")
		}
		return nil
	}
	return n.Content
}

func (r *headerReader) readText(n *yaml.Node) string {
	isNotPlainScalar := n.Kind != yaml.ScalarNode || n.Style&yaml.TaggedStyle != 0 || n.Anchor != ""
	if isNotPlainScalar || strings.ContainsRune(n.Value, 0) {
		r.fail(n, "expected text: put it in quotes")
	}
	return n.Value
}

func (r *headerReader) readTextList(n *yaml.Node) (out []string) {
	for _, item := range r.readList(n) {
		out = append(out, r.readText(item))
	}
	return out
}

// readLine reads text that is shown in lists, and reduces it to one line of printable characters.
func (r *headerReader) readLine(n *yaml.Node, maxBytes int) string {
	// Emoji and Persian use these zero-width joiners, which count as not printable.
	joiners := strings.NewReplacer("\u200c", "", "\u200d", "")
	text := strings.Join(strings.Fields(joiners.Replace(r.readText(n))), " ")
	text = norm.NFC.String(text) // a letter with a separate accent would count as more bytes
	if !identity.ValidText(text, maxBytes) {
		r.fail(n, "expected at most %d bytes of printable text", maxBytes)
	}
	return text
}

func (r *headerReader) readBool(n *yaml.Node) bool {
	word := strings.ToLower(r.readText(n))
	if !slices.Contains([]string{"true", "yes", "false", "no"}, word) {
		r.fail(n, "expected true or false")
	}
	return word == "true" || word == "yes"
}

// readHeader reads the whole header n into s.
func (r *headerReader) readHeader(n *yaml.Node, s *jobv1.LibraryScript) {
	var tests []*yaml.Node
	r.forEachPair(n, func(key, value *yaml.Node) {
		switch key.Value {
		case "name":
			if s.Name = r.readText(value); !identity.ValidName(s.Name) {
				r.fail(value, "a name has up to %d of a-z, 0-9 and -", identity.MaxName)
			}
		case "description":
			s.Description = r.readLine(value, maxDescription)
		case "user":
			s.User = r.readLine(value, maxWord)
		case "parameters":
			r.forEachPair(value, func(name, p *yaml.Node) { s.Parameters = append(s.Parameters, r.readParameter(name, p)) })
			if len(s.Parameters) > maxParameters {
				r.fail(key, "a script may have at most %d parameters", maxParameters)
			}
		case "tests":
			if tests = r.readList(value); len(tests) > maxTests {
				r.fail(key, "a script may have at most %d tests", maxTests)
			}
		default:
			r.fail(key, "unknown key %.70q: a header has name, description, user, parameters and tests", key.Value)
		}
	})

	// Tests are read last, because they are checked against the parameters.
	for _, test := range tests {
		s.Tests = append(s.Tests, r.readTest(test, s))
	}
}

func (r *headerReader) readParameter(name, n *yaml.Node) *jobv1.ScriptParameter {
	p := &jobv1.ScriptParameter{Name: name.Value}
	r.forEachPair(n, func(key, value *yaml.Node) {
		switch key.Value {
		case "description":
			p.Description = r.readLine(value, maxDescription)
		case "required":
			p.Required = r.readBool(value)
		case "secret":
			p.Secret = r.readBool(value)
		case "default":
			p.DefaultValue = r.readText(value)
		case "choices":
			p.Choices = r.readTextList(value)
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
	case p.DefaultValue != "" && !allowsValue(p, p.DefaultValue):
		r.fail(name, "the default of %s is not among its choices", p.Name)
	}
	return p
}

func (r *headerReader) readTest(n *yaml.Node, s *jobv1.LibraryScript) *jobv1.ScriptTest {
	t := &jobv1.ScriptTest{Name: fmt.Sprintf("test %d", len(s.Tests)+1), Parameters: map[string]string{}}
	r.forEachPair(n, func(key, value *yaml.Node) {
		switch key.Value {
		case "name":
			t.Name = r.readLine(value, maxWord)
		case "parameters":
			r.forEachPair(value, func(name, v *yaml.Node) { t.Parameters[name.Value] = r.readText(v) })
		case "args":
			t.Args = r.readTextList(value)
		case "exit":
			code, err := strconv.ParseUint(r.readText(value), 10, 8)
			t.Exit = int32(code)
			if err != nil {
				r.fail(value, "an exit code is a number from 0 to 255")
			}
		case "stdout":
			t.Stdout = r.readText(value)
		case "stderr":
			t.Stderr = r.readText(value)
		default:
			r.fail(key, "unknown key %.70q: a test has name, parameters, args, exit, stdout and stderr", key.Value)
		}
	})

	if _, _, err := BindTest(s, t); err != nil {
		r.fail(n, "%v", err)
	}
	return t
}
