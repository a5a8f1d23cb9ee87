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

// MaxFile is the size in bytes of the largest file.
const MaxFile = 64 << 10

// The sections that list items.
const (
	Receivers = "receivers"
	Routes    = "routes"
)

// ErrNoItem says that an edit names a receiver or a route that the file does not have.
var ErrNoItem = errors.New("there is no")

// File is a receivers file as a YAML tree.
type File struct {
	document, root *yaml.Node
	// renamed has the names that Edit has given to receivers, by their former names.
	renamed map[string]string
}

// Of is the file whose top node is root. Changes of the file change that tree.
func Of(root *yaml.Node) *File { return &File{document: root, root: root} }

var blankLine = regexp.MustCompile(`(?m)^[ \t]+$`)

// Parse reads UTF-8 text. An empty one is a file without receivers. Errors quote nothing.
func Parse(text []byte) (*File, error) {
	plain := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimPrefix(string(text), "\ufeff"))
	for decoder := yaml.NewDecoder(strings.NewReader(blankLine.ReplaceAllString(plain, ""))); ; {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			return Of(&yaml.Node{Kind: yaml.MappingNode}), nil
		case err != nil:
			return nil, errors.New("the receivers file is not valid YAML")
		case len(document.Content) == 0 || document.Content[0].ShortTag() == "!!null":
		case document.Content[0].Kind != yaml.MappingNode:
			return nil, errors.New(`the receivers file does not consist of "key: value" lines`)
		default:
			return &File{document: &document, root: document.Content[0]}, nil
		}
	}
}

// Text writes the file.
func (f *File) Text() (string, error) {
	var out strings.Builder
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if errors.Join(encoder.Encode(f.document), encoder.Close()) != nil {
		return "", errors.New("the receivers file cannot be written back as YAML")
	}
	return out.String(), nil
}

func resolve(n *yaml.Node) *yaml.Node {
	if n != nil && n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// find returns the index of a key's value in a mapping, or -1.
func find(mapping *yaml.Node, key string) int {
	for i := 0; mapping != nil && mapping.Kind == yaml.MappingNode && i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return i + 1
		}
	}
	return -1
}

// get is the value of a key, or nil.
func get(mapping *yaml.Node, key string) *yaml.Node {
	if i := find(mapping, key); i >= 0 {
		return resolve(mapping.Content[i])
	}
	return nil
}

// list reads a sequence; a single value is a list of one.
func list(n *yaml.Node) []*yaml.Node {
	switch {
	case n == nil || n.ShortTag() == "!!null":
		return nil
	case n.Kind != yaml.SequenceNode:
		return []*yaml.Node{n}
	}
	out := make([]*yaml.Node, len(n.Content))
	for i, item := range n.Content {
		out[i] = resolve(item)
	}
	return out
}

func values(mapping *yaml.Node, key string) (out []string) {
	for _, n := range list(get(mapping, key)) {
		out = append(out, n.Value)
	}
	return out
}

func value(mapping *yaml.Node, key string) string { return strings.Join(values(mapping, key), "\n") }

func scalar(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
}

// Items lists the file's other keys, its receivers and its routes.
func (f *File) Items() []*fleetv1.ReceiversItem {
	out := []*fleetv1.ReceiversItem{{Fields: Fields(f.root)}}
	for _, n := range list(get(f.root, Receivers)) {
		out = append(out, &fleetv1.ReceiversItem{Section: Receivers, Id: value(n, "name"), Fields: Fields(n)})
	}
	for i, n := range list(get(f.root, Routes)) {
		out = append(out, &fleetv1.ReceiversItem{Section: Routes, Id: strconv.Itoa(i + 1), Fields: Fields(n)})
	}
	return out
}

// isBloated reports whether aliases make the file far larger than a text can be. Controllers read the
// files of managers, which must not keep them busy.
func (f *File) isBloated() bool {
	room := 4 * MaxFile
	for waiting := []*yaml.Node{f.root}; len(waiting) > 0 && room >= 0; waiting = waiting[1:] {
		n := resolve(waiting[0])
		room -= len(n.Value) + len(n.Content)
		waiting = append(waiting, n.Content...)
	}
	return room < 0
}

// maxDepth is the nesting depth of smtp.oauth2.client_id. It also ends a loop of aliases.
const maxDepth = 3

// Fields returns the keys of a mapping in the form of ReceiversItem.
func Fields(mapping *yaml.Node) map[string]string { return flatten(map[string]string{}, "", mapping) }

func flatten(out map[string]string, prefix string, mapping *yaml.Node) map[string]string {
	for i := 0; mapping.Kind == yaml.MappingNode && i+1 < len(mapping.Content); i += 2 {
		switch key, n := mapping.Content[i].Value, resolve(mapping.Content[i+1]); {
		case key == Receivers || key == Routes:
		case n.Kind != yaml.MappingNode:
			out[prefix+key] = value(mapping, key)
		case strings.Count(prefix, ".") < maxDepth-1:
			flatten(out, prefix+key+".", n)
		}
	}
	return out
}

// Edit makes changes in their order. The numbers of routes are those before the first.
func (f *File) Edit(edits ...*fleetv1.ReceiversItem) error {
	f.expand()
	f.renamed = map[string]string{}
	routes := list(get(f.root, Routes))
	for _, e := range edits {
		item := f.root
		switch section := e.GetSection(); {
		case section == "":
		case section != Receivers && section != Routes:
			return fmt.Errorf("the receivers file has no section %.40q", section)
		case e.GetId() == "":
			item = &yaml.Node{Kind: yaml.MappingNode}
			items := f.section(section)
			items.Content = append(items.Content, item)
		case section == Routes:
			n, err := strconv.Atoi(e.GetId())
			if err != nil || n < 1 || n > len(routes) {
				return fmt.Errorf("%w route %.10q", ErrNoItem, e.GetId())
			}
			item = routes[n-1]
		default:
			if item = f.receiver(e.GetId()); item == nil {
				return fmt.Errorf("%w receiver named %.70q", ErrNoItem, e.GetId())
			}
			if name := e.GetFields()["name"]; e.GetRemove() || name != "" {
				f.redirect(e.GetId(), name)
				f.renamed[e.GetId()] = name
			}
		}
		if e.GetRemove() {
			f.remove(e.GetSection(), item)
			continue
		}
		for _, key := range inOrder(e.GetFields()) {
			set(item, key, e.GetFields()[key])
		}
	}
	return nil
}

// inOrder lists keys as people write them: what names an item comes first.
func inOrder(fields map[string]string) []string {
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

// expand replaces aliases by copies, so that a change of one place changes no other.
func (f *File) expand() {
	var clone func(n *yaml.Node, depth int) *yaml.Node
	clone = func(n *yaml.Node, depth int) *yaml.Node {
		out := *resolve(n)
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

func (f *File) receiver(name string) *yaml.Node {
	for _, n := range list(get(f.root, Receivers)) {
		if value(n, "name") == name {
			return n
		}
	}
	return nil
}

// section is the sequence of that name, which it makes if need be.
func (f *File) section(name string) *yaml.Node {
	n := get(f.root, name)
	if n == nil {
		n = &yaml.Node{Kind: yaml.SequenceNode}
		f.root.Content = append(f.root.Content, scalar(name), n)
	} else if n.Kind != yaml.SequenceNode || len(n.Content) == 0 {
		items := list(n)
		n = &yaml.Node{Kind: yaml.SequenceNode, Content: items}
		f.root.Content[find(f.root, name)] = n
	}
	return n
}

func (f *File) remove(section string, item *yaml.Node) {
	if section != "" {
		items := f.section(section)
		items.Content = slices.DeleteFunc(items.Content, func(n *yaml.Node) bool { return n == item })
	}
}

// redirect makes the routes to a receiver lead to its new name, or to nobody if that is empty.
func (f *File) redirect(from, to string) {
	for _, route := range list(get(f.root, Routes)) {
		names := values(route, "to")
		if i := slices.Index(names, from); i >= 0 {
			names[i] = to
			set(route, "to", strings.Join(names, "\n"))
			if get(route, "to") == nil {
				f.remove(Routes, route)
			}
		}
	}
}

// set gives a key, which may be nested, a value or a list of them. An empty text removes the key,
// and with it a mapping that has no other.
func set(mapping *yaml.Node, key, text string) {
	key, inner, nested := strings.Cut(key, ".")
	next := scalar(text)
	i := find(mapping, key)
	switch lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\n' }); {
	case nested:
		if next = get(mapping, key); next == nil || next.Kind != yaml.MappingNode {
			next = &yaml.Node{Kind: yaml.MappingNode}
		}
		set(next, inner, text)
		if len(next.Content) == 0 {
			next = nil
		}
	case len(lines) == 0:
		next = nil
	case text == value(mapping, key):
		return
	case key == "ca", key == "footer": // the values that have several lines
	case len(lines) == 1:
		next.Value = lines[0]
	default:
		next = &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
		for _, line := range lines {
			next.Content = append(next.Content, scalar(line))
		}
	}
	switch {
	case next == nil && i >= 0:
		mapping.Content = slices.Delete(mapping.Content, i-1, i+1)
	case i >= 0:
		old := mapping.Content[i]
		next.HeadComment = old.HeadComment
		next.LineComment = old.LineComment
		next.FootComment = old.FootComment
		mapping.Content[i] = next
	case next != nil:
		mapping.Content = append(mapping.Content, scalar(key), next)
	}
}

// DropCustomer takes a customer out of the routes. It removes the routes that were for that
// customer alone, and the receivers to which only those led. It gives the number of routes that
// named the customer or one of its sites, and the names of those receivers.
func (f *File) DropCustomer(code string) (routes int, receivers []string) {
	f.expand()
	theirs := map[string]func(string) bool{
		"customer": func(label string) bool { return identity.SameCustomer(label, code) },
		"site":     func(site string) bool { return identity.ShortSite(site, code) != site },
	}
	for _, route := range list(get(f.root, Routes)) {
		var named, emptied bool
		for key, is := range theirs {
			if all := values(route, key); slices.ContainsFunc(all, is) {
				set(route, key, strings.Join(slices.DeleteFunc(all, is), "\n"))
				named = true
				emptied = emptied || get(route, key) == nil
			}
		}
		if named {
			routes++
		}
		if emptied {
			receivers = append(receivers, values(route, "to")...)
			f.remove(Routes, route)
		}
	}
	slices.Sort(receivers)
	receivers = slices.DeleteFunc(slices.Compact(receivers), func(name string) bool {
		return slices.ContainsFunc(list(get(f.root, Routes)), func(route *yaml.Node) bool { return slices.Contains(values(route, "to"), name) })
	})
	for _, name := range receivers {
		f.remove(Receivers, f.receiver(name))
	}
	return routes, receivers
}

// CustomerName is what a receiver in a customer's own file is called outside that file: "acme:office".
// No name within a file has a colon.
func CustomerName(code, name string) string { return code + ":" + name }

// CutCustomerName undoes CustomerName. ok is false for a name of the mesh's file.
func CutCustomerName(whole string) (code, name string, ok bool) { return strings.Cut(whole, ":") }
