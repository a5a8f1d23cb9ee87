package platform

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"warren/node/fault"
)

const maxConfigFile = 64 << 10

// ReadConfig reads the configuration file at path. A missing file counts as empty. Parse errors
// have the kind fault.Invalid, and name the file and the line.
func ReadConfig(path string) (Config, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Config{}, nil
	}
	if err != nil {
		return Config{}, explainOSError(err, "read configuration", path)
	}
	defer f.Close()

	data, err := io.ReadAll(io.LimitReader(f, maxConfigFile+1))
	if err != nil {
		return Config{}, explainOSError(err, "read configuration", path)
	}
	return ParseConfig(path, data)
}

// ParseConfig reads the text of a configuration file called name. It is YAML
// with the flags of "warren up" as keys; unknown and repeated keys, wrong types, tags,
// anchors and further documents are refused.
func ParseConfig(name string, data []byte) (Config, error) {
	if len(data) > maxConfigFile {
		return Config{}, fault.New(fault.Invalid, "%s: over %d bytes", name, maxConfigFile)
	}

	dec := yaml.NewDecoder(strings.NewReader(string(data)))
	var doc, more yaml.Node
	switch err := dec.Decode(&doc); {
	case errors.Is(err, io.EOF):
		return Config{}, nil
	case err != nil:
		return Config{}, fault.New(fault.Invalid, "%s: %s", name, strings.TrimPrefix(err.Error(), "yaml: "))
	}
	if err := dec.Decode(&more); !errors.Is(err, io.EOF) {
		return Config{}, fault.New(fault.Invalid, "%s: more than one document, or text after the first", name)
	}

	var c Config
	if err := c.loadDocument(&doc); err != nil {
		var lineErr *lineError
		if errors.As(err, &lineErr) {
			f := fault.New(fault.Invalid, "%s:%d: %w", name, lineErr.line, lineErr.err)
			f.Hint = lineErr.hint
			return Config{}, f
		}
		return Config{}, fault.New(fault.Invalid, "%s: %w", name, err)
	}
	return c, nil
}

// lineError is an error at a line of the file.
type lineError struct {
	line int
	err  error
	hint string
}

func (e *lineError) Error() string { return fmt.Sprintf("line %d: %v", e.line, e.err) }

// loadDocument stores the values of a YAML document in c, and validates them.
func (c *Config) loadDocument(doc *yaml.Node) error {
	if doc.Kind != yaml.DocumentNode || len(doc.Content) != 1 {
		return errors.New("want keys and values")
	}
	top := doc.Content[0]
	if top.Kind == yaml.ScalarNode && top.ShortTag() == "!!null" {
		return nil // comments only
	}
	if top.Kind != yaml.MappingNode {
		return &lineError{line: top.Line, err: errors.New("want keys and values")}
	}

	options := c.optionTable()
	lines := map[string]int{}
	for i := 0; i+1 < len(top.Content); i += 2 {
		key := top.Content[i]
		value := top.Content[i+1]
		index := slices.IndexFunc(options, func(o option) bool {
			return key.Kind == yaml.ScalarNode && key.ShortTag() == "!!str" && o.name == key.Value
		})
		if index < 0 {
			return &lineError{key.Line, fmt.Errorf("unknown key %.60q", key.Value), "one of " + optionNames(options)}
		}

		o := options[index]
		if earlier, ok := lines[o.name]; ok {
			return &lineError{line: key.Line, err: fmt.Errorf("%s stands on line %d already", o.name, earlier)}
		}
		lines[o.name] = key.Line
		if err := o.read(value); err != nil {
			return &lineError{line: max(value.Line, key.Line), err: fmt.Errorf("%s: %w", o.name, err)}
		}
	}

	for _, o := range options {
		if err := o.check(); err != nil {
			return &lineError{line: lines[o.name], err: fmt.Errorf("%s: %w", o.name, err)}
		}
	}
	return nil
}

func optionNames(options []option) string {
	var all []string
	for _, o := range options {
		all = append(all, o.name)
	}
	return strings.Join(all, ", ")
}

func stringReader(to *string) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		if n.Kind != yaml.ScalarNode || n.ShortTag() != "!!str" || n.Value == "" {
			return errors.New("want a text")
		}
		*to = n.Value
		return nil
	}
}

func stringListReader(to *[]string) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		if n.Kind != yaml.SequenceNode {
			return errors.New("want a list of texts")
		}

		for _, item := range n.Content {
			var s string
			if err := stringReader(&s)(item); err != nil {
				return err
			}
			*to = append(*to, s)
		}
		return nil
	}
}

func intReader(to *int) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		v, err := strconv.Atoi(n.Value)
		isInteger := n.Kind == yaml.ScalarNode && n.ShortTag() == "!!int"
		if !isInteger || err != nil || v == 0 {
			return errors.New("want a whole number above 0")
		}
		*to = v
		return nil
	}
}

func boolReader(to *bool) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		if n.Kind != yaml.ScalarNode || n.ShortTag() != "!!bool" {
			return errors.New("want true or false")
		}
		*to = strings.EqualFold(n.Value, "true")
		return nil
	}
}

// negatedBoolReader reads an option that defaults to true, and stores its opposite.
func negatedBoolReader(to *bool) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		var value bool
		err := boolReader(&value)(n)
		*to = !value
		return err
	}
}
