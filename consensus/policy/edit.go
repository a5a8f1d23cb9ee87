package policy

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/tailscale/hujson"
)

// The functions in this file edit the text of a policy, which is HuJSON: JSON with comments and
// trailing commas. They preserve the formatting and the comments of everything that they do not add
// or remove. The parser attaches comments and white space to each value as a hujson.Extra.

// editText parses text as HuJSON, lets change modify the outer object, and returns the new text.
func editText(text []byte, change func(root *hujson.Object) error) ([]byte, error) {
	v, err := hujson.Parse(bytes.Clone(text))
	if err != nil {
		return nil, err
	}
	root, ok := v.Value.(*hujson.Object)
	if !ok {
		return nil, errors.New("the policy is no object")
	}

	if err := change(root); err != nil {
		return nil, err
	}
	return v.Pack(), nil
}

// valueOf returns the value of a key, or nil. o may be nil.
func valueOf(o *hujson.Object, key string) hujson.ValueTrimmed {
	for _, m := range membersOf(o) {
		if asString(m.Name.Value) == key {
			return m.Value.Value
		}
	}
	return nil
}

func membersOf(o *hujson.Object) []hujson.ObjectMember {
	if o == nil {
		return nil
	}
	return o.Members
}

// asObject, asList and asString return the zero value if v has another type.
func asObject(v hujson.ValueTrimmed) *hujson.Object {
	o, _ := v.(*hujson.Object)
	return o
}

func asList(v hujson.ValueTrimmed) *hujson.Array {
	a, _ := v.(*hujson.Array)
	return a
}

func asString(v hujson.ValueTrimmed) string {
	if word, ok := v.(hujson.Literal); ok && word.Kind() == '"' {
		return word.String()
	}
	return ""
}

// edgesFunc returns the comments and white space before an item, and between the item and its
// comma. The last item has a comma only if its after is not nil.
type edgesFunc[T any] func(item *T) (before, after *hujson.Extra)

func elementEdges(v *hujson.Value) (before, after *hujson.Extra) {
	return &v.BeforeExtra, &v.AfterExtra
}

func memberEdges(m *hujson.ObjectMember) (before, after *hujson.Extra) {
	return &m.Name.BeforeExtra, &m.Value.AfterExtra
}

// appendItem appends an item on a line of its own. end holds the comments and white space before
// the closing bracket, and depth is the number of open brackets.
func appendItem[T any](list []T, end *hujson.Extra, edgesOf edgesFunc[T], item T, depth int) []T {
	indent := "\n" + strings.Repeat("\t", depth)
	if len(list) > 0 {
		first, _ := edgesOf(&list[0])
		if _, last := cutLastLine(*first); last != "" {
			indent = last
		}
	}

	trailing, closing := cutLastLine(*end) // trailing holds the comments after the last item
	before, after := edgesOf(&item)
	*before = append(slices.Clone(trailing), indent...)
	*after = hujson.Extra{}
	*end = hujson.Extra(cmp.Or(closing, "\n"+strings.Repeat("\t", depth-1)))
	return append(list, item)
}

// dropItems removes the items that shouldDrop selects. The comments before each move to the next
// item.
func dropItems[T any](list []T, end *hujson.Extra, edgesOf edgesFunc[T], shouldDrop func(T) bool) []T {
	for i := len(list) - 1; i >= 0; i-- {
		if !shouldDrop(list[i]) {
			continue
		}

		// next is the filler after the item: before the next item, or before the closing bracket.
		before, after := edgesOf(&list[i])
		next := end
		if i+1 < len(list) {
			next, _ = edgesOf(&list[i+1])
		} else if i > 0 && *after != nil { // the list ended with a comma
			if _, previous := edgesOf(&list[i-1]); *previous == nil {
				*previous = hujson.Extra{}
			}
		}

		comments, _ := cutLastLine(*before)
		switch rest := bytes.TrimLeft(*next, " \t\r"); {
		case bytes.HasPrefix(rest, []byte("\n")): // the item ended its line
			*next = slices.Concat(comments, *next)
		case next != end || len(comments)+len(rest) > 0: // the rest of the line takes the item's place
			*next = slices.Concat(*before, rest)
		}
		list = slices.Delete(list, i, i+1)
	}
	return list
}

// dropElements removes the selected elements, and reports whether that has emptied the list. a may
// be nil.
func dropElements(a *hujson.Array, shouldDrop func(hujson.ValueTrimmed) bool) (emptied bool) {
	if a == nil || len(a.Elements) == 0 {
		return false
	}
	a.Elements = dropItems(a.Elements, &a.AfterExtra, elementEdges, func(v hujson.Value) bool { return shouldDrop(v.Value) })
	return len(a.Elements) == 0
}

func dropMembers(o *hujson.Object, shouldDrop func(key string, value hujson.ValueTrimmed) bool) {
	if o != nil {
		o.Members = dropItems(o.Members, &o.AfterExtra, memberEdges, func(m hujson.ObjectMember) bool { return shouldDrop(asString(m.Name.Value), m.Value.Value) })
	}
}

func newMember(key string, value hujson.ValueTrimmed) hujson.ObjectMember {
	return hujson.ObjectMember{Name: hujson.Value{Value: hujson.String(key)}, Value: hujson.Value{BeforeExtra: hujson.Extra(" "), Value: value}}
}

// cutLastLine splits comments and white space before the line break that begins the last line, if
// that line is blank. Otherwise last is empty.
func cutLastLine(extra hujson.Extra) (before hujson.Extra, last string) {
	before = bytes.TrimRight(extra, " \t\r\n")
	if at := bytes.LastIndexByte(extra[len(before):], '\n'); at >= 0 {
		lineBreak := len(before) + at
		before = extra[:lineBreak]
		last = string(extra[lineBreak:])
	}
	return before, last
}

// AddGrant returns a policy's text with one more grant at the end of its grants.
func AddGrant(text []byte, grant string) ([]byte, error) {
	return editText(text, func(root *hujson.Object) error { return addGrant(root, grant) })
}

func addGrant(root *hujson.Object, grant string) error {
	parsed, err := hujson.Parse([]byte(grant))
	if err != nil {
		return err
	}

	if valueOf(root, "grants") == nil {
		root.Members = appendItem(root.Members, &root.AfterExtra, memberEdges, newMember("grants", &hujson.Array{}), 1)
	}
	list := asList(valueOf(root, "grants"))
	if list == nil {
		return errors.New(`"grants" is no list`)
	}

	list.Elements = appendItem(list.Elements, &list.AfterExtra, elementEdges, parsed, 2)
	return nil
}

// RemoveEnded returns a policy's text without the grants that have ended by now and that the policy
// inForce has too. It also returns the removed grants, as GrantTexts writes them.
func RemoveEnded(text, inForce []byte, now time.Time) (shorter []byte, removed []string, err error) {
	grantsInForce := GrantTexts(inForce)
	shorter, err = editText(text, func(root *hujson.Object) error {
		dropElements(asList(valueOf(root, "grants")), func(grant hujson.ValueTrimmed) bool {
			until, timed := ParseTime(asString(valueOf(asObject(grant), "until")))
			if !timed || until.After(now) {
				return false
			}

			written := hujson.Value{Value: grant}.Clone()
			written.Minimize()
			line := addSpaces(written.String())
			if !slices.Contains(grantsInForce, line) {
				return false
			}
			removed = append(removed, line)
			return true
		})
		return nil
	})

	slices.Reverse(removed) // dropElements goes backwards
	return shorter, removed, err
}

// AddCustomers returns a policy's text with more codes in "customers". If that key is missing, it
// is added at the top.
func AddCustomers(text []byte, codes ...string) ([]byte, error) {
	return editText(text, func(root *hujson.Object) error {
		if valueOf(root, "customers") == nil {
			m := newMember("customers", &hujson.Object{})
			m.Name.BeforeExtra = hujson.Extra("\n\t// Packets pass between two customers only by a grant that says so.\n\t")
			if len(root.Members) > 0 {
				next := &root.Members[0].Name.BeforeExtra
				*next = append([]byte("\n"), *next...)
			}
			root.Members = slices.Insert(root.Members, 0, m)
		}

		list := asObject(valueOf(root, "customers"))
		if list == nil {
			return errors.New(`"customers" is no object`)
		}
		for _, code := range codes {
			if valueOf(list, code) == nil {
				list.Members = appendItem(list.Members, &list.AfterExtra, memberEdges, newMember(code, &hujson.Object{}), 2)
			}
		}
		return nil
	})
}

// KeepCustomers copies "customers" from the policy inForce into text, which lacks that key. The key
// comes last, so that no line number changes, and keeps only the groups that text defines.
func KeepCustomers(text, inForce []byte) ([]byte, error) {
	old, err := hujson.Parse(bytes.Clone(inForce))
	if err != nil {
		return nil, err
	}
	list := asObject(valueOf(asObject(old.Value), "customers"))
	if list == nil {
		return text, nil
	}

	return editText(text, func(root *hujson.Object) error {
		groups := asObject(valueOf(root, "groups"))
		for _, c := range list.Members {
			dropElements(asList(valueOf(asObject(c.Value.Value), "technicians")), func(v hujson.ValueTrimmed) bool {
				return strings.HasPrefix(asString(v), "group:") && valueOf(groups, asString(v)) == nil
			})
		}
		root.Members = appendItem(root.Members, &root.AfterExtra, memberEdges, newMember("customers", list), 1)
		return nil
	})
}

// RemoveCustomer returns a policy's text without a customer: its declaration, its selectors, and
// the grants and tests that this leaves empty. also has further selectors to remove, such as the
// names of its machines and "site:LABEL". The key "customers" stays even if it is empty, since its
// presence keeps customers separated.
func RemoveCustomer(text []byte, code string, also ...string) ([]byte, error) {
	removed := []Selector{{Kind: OfCustomer, Name: code}}
	for _, word := range also {
		if s, ok := readSelector(word, destinationSide()); ok {
			removed = append(removed, s)
		}
	}
	isOfCustomer := func(v hujson.ValueTrimmed) bool {
		s, ok := readSelector(asString(v), destinationSide())
		isListed := ok && slices.ContainsFunc(removed, s.sameAs)
		return isListed || strings.HasPrefix(asString(v), "site:"+code+"/")
	}

	return editText(text, func(root *hujson.Object) error {
		dropMembers(asObject(valueOf(root, "customers")), func(key string, _ hujson.ValueTrimmed) bool { return key == code })
		// Remove the code from each "within" list, and drop the grants and tests that listed only
		// it.
		for _, key := range []string{"grants", "tests"} {
			dropElements(asList(valueOf(root, key)), func(v hujson.ValueTrimmed) bool {
				return dropElements(asList(valueOf(asObject(v), "within")), func(v hujson.ValueTrimmed) bool {
					return strings.TrimPrefix(asString(v), "customer:") == code
				})
			})
		}
		dropSelectors(root, isOfCustomer, isOfCustomer)
		return nil
	})
}

// RemoveTechnician returns a policy's text without a technician, and without the groups, grants
// and tests that this leaves empty. machines are the names of machines that leave with the technician.
func RemoveTechnician(text []byte, name string, machines ...string) ([]byte, error) {
	return editText(text, func(root *hujson.Object) error {
		removed := []string{name}
		isRemoved := func(v hujson.ValueTrimmed) bool { return slices.Contains(removed, asString(v)) }
		dropMembers(asObject(valueOf(root, "groups")), func(group string, members hujson.ValueTrimmed) bool {
			emptied := dropElements(asList(members), isRemoved)
			if emptied {
				removed = append(removed, group)
			}
			return emptied
		})

		for _, c := range membersOf(asObject(valueOf(root, "customers"))) {
			dropElements(asList(valueOf(asObject(c.Value.Value), "technicians")), isRemoved)
		}
		isMachine := func(v hujson.ValueTrimmed) bool { return slices.Contains(machines, asString(v)) }
		dropSelectors(root, func(v hujson.ValueTrimmed) bool { return isRemoved(v) || isMachine(v) }, isMachine)
		return nil
	})
}

// dropSelectors removes the sources and destinations that src and dst match, and the grants and
// tests that are left without a source or a destination.
func dropSelectors(root *hujson.Object, src, dst func(hujson.ValueTrimmed) bool) {
	dropElements(asList(valueOf(root, "grants")), func(v hujson.ValueTrimmed) bool {
		return dropElements(asList(valueOf(asObject(v), "src")), src) || dropElements(asList(valueOf(asObject(v), "dst")), dst)
	})

	dropElements(asList(valueOf(root, "tests")), func(v hujson.ValueTrimmed) bool {
		test := asObject(v)
		dropMembers(test, func(key string, list hujson.ValueTrimmed) bool {
			return (key == "allow" || key == "deny") && dropElements(asList(list), dst)
		})
		expectsNothing := valueOf(test, "allow") == nil && valueOf(test, "deny") == nil
		return src(valueOf(test, "src")) || expectsNothing
	})
}
