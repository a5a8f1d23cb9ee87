package receivers

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/mesh/identity"
)

// MaxFile is the maximum size of a receivers file, in bytes.
const MaxFile = 64 << 10

// The sections of the file that hold lists of items.
const (
	Receivers = "receivers"
	Routes    = "routes"
)

// ErrNoItem means that an edit names a receiver or a route that the file does not have.
var ErrNoItem = errors.New("there is no")

// File is a receivers file as a YAML tree.
type File struct {
	document, root *yaml.Node
	// renamed maps the former name of each receiver that Edit has renamed to its new name.
	renamed map[string]string
}

// FromNode returns the File whose top-level mapping is root. Edits of the File modify that tree.
func FromNode(root *yaml.Node) *File { return &File{document: root, root: root} }

var blankLine = regexp.MustCompile(`(?m)^[ \t]+$`)

// Parse parses a receivers file from UTF-8 text. Empty text is a file without receivers. The errors
// never quote the text.
func Parse(text []byte) (*File, error) {
	normalised := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimPrefix(string(text), "\ufeff"))
	for decoder := yaml.NewDecoder(strings.NewReader(blankLine.ReplaceAllString(normalised, ""))); ; {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			return FromNode(&yaml.Node{Kind: yaml.MappingNode}), nil
		case err != nil:
			return nil, errors.New("the receivers file is not valid YAML")
		// Skip an empty YAML document, and try the next one.
		case len(document.Content) == 0 || document.Content[0].ShortTag() == "!!null":
		case document.Content[0].Kind != yaml.MappingNode:
			return nil, errors.New(`the receivers file does not consist of "key: value" lines`)
		default:
			return &File{document: &document, root: document.Content[0]}, nil
		}
	}
}

// Text returns the file as YAML text.
func (f *File) Text() (string, error) {
	var out strings.Builder
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if errors.Join(encoder.Encode(f.document), encoder.Close()) != nil {
		return "", errors.New("the receivers file cannot be written back as YAML")
	}
	return out.String(), nil
}

func resolveAlias(n *yaml.Node) *yaml.Node {
	if n != nil && n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// valueIndex returns the index of a key's value in mapping.Content, or -1.
func valueIndex(mapping *yaml.Node, key string) int {
	for i := 0; mapping != nil && mapping.Kind == yaml.MappingNode && i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return i + 1
		}
	}
	return -1
}

// nodeAt returns the value of a key in a mapping, or nil.
func nodeAt(mapping *yaml.Node, key string) *yaml.Node {
	if i := valueIndex(mapping, key); i >= 0 {
		return resolveAlias(mapping.Content[i])
	}
	return nil
}

// listItems returns the items of a sequence. A single value counts as a list of one item.
func listItems(n *yaml.Node) []*yaml.Node {
	switch {
	case n == nil || n.ShortTag() == "!!null":
		return nil
	case n.Kind != yaml.SequenceNode:
		return []*yaml.Node{n}
	}
	out := make([]*yaml.Node, len(n.Content))
	for i, item := range n.Content {
		out[i] = resolveAlias(item)
	}
	return out
}

// stringsAt returns the value of a key as a list of strings.
func stringsAt(mapping *yaml.Node, key string) (out []string) {
	for _, n := range listItems(nodeAt(mapping, key)) {
		out = append(out, n.Value)
	}
	return out
}

// stringAt returns the value of a key as one string. A list gives one line for each item.
func stringAt(mapping *yaml.Node, key string) string {
	return strings.Join(stringsAt(mapping, key), "\n")
}

func newScalar(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
}

// Items returns one item with the file's general settings, followed by an item for each receiver
// and each route.
func (f *File) Items() []*fleetv1.ReceiversItem {
	out := []*fleetv1.ReceiversItem{{Fields: Fields(f.root)}}
	for _, n := range listItems(nodeAt(f.root, Receivers)) {
		out = append(out, &fleetv1.ReceiversItem{Section: Receivers, Id: stringAt(n, "name"), Fields: Fields(n)})
	}
	for i, n := range listItems(nodeAt(f.root, Routes)) {
		out = append(out, &fleetv1.ReceiversItem{Section: Routes, Id: strconv.Itoa(i + 1), Fields: Fields(n)})
	}
	return out
}

// isBloated reports whether the file, with its aliases expanded, is far larger than MaxFile.
// Controllers read the files that customers' managers write, and such a file must not be able to
// keep a controller busy.
func (f *File) isBloated() bool {
	budget := 4 * MaxFile
	for queue := []*yaml.Node{f.root}; len(queue) > 0 && budget >= 0; queue = queue[1:] {
		n := resolveAlias(queue[0])
		budget -= len(n.Value) + len(n.Content)
		queue = append(queue, n.Content...)
	}
	return budget < 0
}

// maxDepth is the nesting depth of the deepest key, smtp.oauth2.client_id. The limit also ends a
// loop of aliases.
const maxDepth = 3

// Fields returns the keys and values of a mapping as ReceiversItem holds them. Nested keys are
// joined by dots, and the items of a list by line breaks. The sections Receivers and Routes are
// left out.
func Fields(mapping *yaml.Node) map[string]string {
	return flattenFields(map[string]string{}, "", mapping)
}

func flattenFields(out map[string]string, prefix string, mapping *yaml.Node) map[string]string {
	for i := 0; mapping.Kind == yaml.MappingNode && i+1 < len(mapping.Content); i += 2 {
		switch key, n := mapping.Content[i].Value, resolveAlias(mapping.Content[i+1]); {
		case key == Receivers || key == Routes:
		case n.Kind != yaml.MappingNode:
			out[prefix+key] = stringAt(mapping, key)
		case strings.Count(prefix, ".") < maxDepth-1:
			flattenFields(out, prefix+key+".", n)
		}
	}
	return out
}

// Edit applies the edits in order. An edit without a section changes the general settings, and one
// without an ID adds an item to its section. The ID of a route is its number, from 1, before the
// first edit.
func (f *File) Edit(edits ...*fleetv1.ReceiversItem) error {
	f.expandAliases()
	f.renamed = map[string]string{}
	routes := listItems(nodeAt(f.root, Routes))

	for _, edit := range edits {
		item := f.root
		// Find or add the item that the edit applies to. Without a section, that is the file's top
		// level.
		switch section := edit.GetSection(); {
		case section == "":
		case section != Receivers && section != Routes:
			return fmt.Errorf("the receivers file has no section %.40q", section)
		case edit.GetId() == "":
			item = &yaml.Node{Kind: yaml.MappingNode}
			items := f.ensureSection(section)
			items.Content = append(items.Content, item)
		case section == Routes:
			n, err := strconv.Atoi(edit.GetId())
			if err != nil || n < 1 || n > len(routes) {
				return fmt.Errorf("%w route %.10q", ErrNoItem, edit.GetId())
			}
			item = routes[n-1]
		default:
			if item = f.findReceiver(edit.GetId()); item == nil {
				return fmt.Errorf("%w receiver named %.70q", ErrNoItem, edit.GetId())
			}
			if name := edit.GetFields()["name"]; edit.GetRemove() || name != "" {
				f.redirectRoutes(edit.GetId(), name)
				f.renamed[edit.GetId()] = name
			}
		}

		if edit.GetRemove() {
			f.removeItem(edit.GetSection(), item)
			continue
		}
		for _, key := range orderedKeys(edit.GetFields()) {
			setField(item, key, edit.GetFields()[key])
		}
	}
	return nil
}

// orderedKeys returns the keys of fields in the order in which people write them: the keys that
// identify an item come first.
func orderedKeys(fields map[string]string) []string {
	var first, rest []string
	for key := range fields {
		if key == "name" || key == "to" || key == "webhook" || key == "smtp.server" {
			first = append(first, key)
		} else {
			rest = append(rest, key)
		}
	}

	slices.Sort(first)
	slices.Sort(rest)
	return append(first, rest...)
}

// expandAliases replaces each alias by a copy of its target, so that an edit in one place changes
// no other place.
func (f *File) expandAliases() {
	var clone func(n *yaml.Node, depth int) *yaml.Node
	clone = func(n *yaml.Node, depth int) *yaml.Node {
		out := *resolveAlias(n)
		out.Anchor = ""
		out.HeadComment = n.HeadComment
		out.LineComment = n.LineComment
		out.FootComment = n.FootComment
		out.Content = slices.Clone(out.Content)
		for i := 0; i < len(out.Content) && depth <= maxDepth; i++ {
			out.Content[i] = clone(out.Content[i], depth+1)
		}
		return &out
	}
	*f.root = *clone(f.root, 0)
}

func (f *File) findReceiver(name string) *yaml.Node {
	for _, n := range listItems(nodeAt(f.root, Receivers)) {
		if stringAt(n, "name") == name {
			return n
		}
	}
	return nil
}

// ensureSection returns the sequence of the named section. It creates the sequence if the section
// is missing, is empty or holds a single value.
func (f *File) ensureSection(name string) *yaml.Node {
	n := nodeAt(f.root, name)
	if n == nil {
		n = &yaml.Node{Kind: yaml.SequenceNode}
		f.root.Content = append(f.root.Content, newScalar(name), n)
	} else if n.Kind != yaml.SequenceNode || len(n.Content) == 0 {
		items := listItems(n)
		n = &yaml.Node{Kind: yaml.SequenceNode, Content: items}
		f.root.Content[valueIndex(f.root, name)] = n
	}
	return n
}

func (f *File) removeItem(section string, item *yaml.Node) {
	if section != "" {
		items := f.ensureSection(section)
		items.Content = slices.DeleteFunc(items.Content, func(n *yaml.Node) bool { return n == item })
	}
}

// redirectRoutes replaces a receiver's name in all routes. An empty newName takes the receiver out
// of the routes, and removes each route that is left without receivers.
func (f *File) redirectRoutes(oldName, newName string) {
	for _, route := range listItems(nodeAt(f.root, Routes)) {
		names := stringsAt(route, "to")
		if i := slices.Index(names, oldName); i >= 0 {
			names[i] = newName
			setField(route, "to", strings.Join(names, "\n"))
			if nodeAt(route, "to") == nil {
				f.removeItem(Routes, route)
			}
		}
	}
}

// setField sets a key of a mapping to text. A key with dots names a nested key, and text with
// several lines becomes a list. Empty text removes the key, and also any nested mapping that is
// left empty.
func setField(mapping *yaml.Node, key, text string) {
	key, innerKey, isNested := strings.Cut(key, ".")
	// Build the new value. nil means that the key is removed.
	newValue := newScalar(text)
	i := valueIndex(mapping, key)
	switch lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\n' }); {
	case isNested:
		if newValue = nodeAt(mapping, key); newValue == nil || newValue.Kind != yaml.MappingNode {
			newValue = &yaml.Node{Kind: yaml.MappingNode}
		}
		setField(newValue, innerKey, text)
		if len(newValue.Content) == 0 {
			newValue = nil
		}
	case len(lines) == 0:
		newValue = nil
	case text == stringAt(mapping, key):
		return
	case key == "ca", key == "footer": // these values are multi-line text, not lists
	case len(lines) == 1:
		newValue.Value = lines[0]
	default:
		newValue = &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
		for _, line := range lines {
			newValue.Content = append(newValue.Content, newScalar(line))
		}
	}

	// Remove, replace or append the key. A replaced value keeps its comments.
	switch {
	case newValue == nil && i >= 0:
		mapping.Content = slices.Delete(mapping.Content, i-1, i+1)
	case i >= 0:
		old := mapping.Content[i]
		newValue.HeadComment = old.HeadComment
		newValue.LineComment = old.LineComment
		newValue.FootComment = old.FootComment
		mapping.Content[i] = newValue
	case newValue != nil:
		mapping.Content = append(mapping.Content, newScalar(key), newValue)
	}
}

// DropCustomer removes a customer and its sites from the routes. It removes the routes that were
// only for that customer, and the receivers that only those routes led to. It returns the number of
// routes that named the customer or one of its sites, and the names of the removed receivers.
func (f *File) DropCustomer(code string) (routes int, receivers []string) {
	f.expandAliases()
	// matchers maps a route's key to a test of whether a value belongs to the customer.
	matchers := map[string]func(string) bool{
		"customer": func(label string) bool { return identity.SameCustomer(label, code) },
		"site":     func(site string) bool { return identity.ShortSite(site, code) != site },
	}

	for _, route := range listItems(nodeAt(f.root, Routes)) {
		var namesCustomer, isEmptied bool
		for key, matches := range matchers {
			if all := stringsAt(route, key); slices.ContainsFunc(all, matches) {
				setField(route, key, strings.Join(slices.DeleteFunc(all, matches), "\n"))
				namesCustomer = true
				isEmptied = isEmptied || nodeAt(route, key) == nil
			}
		}

		if namesCustomer {
			routes++
		}
		if isEmptied {
			receivers = append(receivers, stringsAt(route, "to")...)
			f.removeItem(Routes, route)
		}
	}

	// Keep the receivers that another route still leads to.
	slices.Sort(receivers)
	receivers = slices.DeleteFunc(slices.Compact(receivers), func(name string) bool {
		return slices.ContainsFunc(listItems(nodeAt(f.root, Routes)), func(route *yaml.Node) bool { return slices.Contains(stringsAt(route, "to"), name) })
	})
	for _, name := range receivers {
		f.removeItem(Receivers, f.findReceiver(name))
	}
	return routes, receivers
}

// CustomerName returns the name by which a receiver in a customer's own file is known outside that
// file, such as "acme:office". No name within a file contains a colon.
func CustomerName(code, name string) string { return code + ":" + name }

// CutCustomerName splits a result of CustomerName. ok is false for the name of a receiver in the
// mesh's own file.
func CutCustomerName(fullName string) (code, name string, ok bool) { return strings.Cut(fullName, ":") }
