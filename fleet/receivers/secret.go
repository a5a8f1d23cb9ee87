package receivers

import (
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Hidden is the bare placeholder, which names no secret.
const Hidden = "<hidden>"

// wholeFilePrefix begins the name of a secret that holds an entire receivers file, sealed as one
// piece.
const wholeFilePrefix = "file-"

// placeholderPattern matches <hidden>, <hidden:NAME> and <hidden:NAME.N>. Its groups are NAME and
// N.
var placeholderPattern = regexp.MustCompile(`<hidden(?::([a-z0-9-]{1,40})(?:\.(\d{1,5}))?)?>`)

// WholeFileName returns the name of the secret that holds a revision which was sealed whole. Such a
// revision is kept because later revisions refer to the secrets in it.
func WholeFileName(revision uint64) string { return wholeFilePrefix + strconv.FormatUint(revision, 10) }

// secretDocument is the content of a secret's document, which is encoded as JSON and then sealed.
type secretDocument struct {
	Destination []string `json:"destination"`
	Value       string   `json:"value"`
}

// slot is a place in a file that holds a secret or its placeholder.
type slot struct {
	node *yaml.Node
	// ref points to the parent's pointer to node, so that the node can be replaced.
	ref **yaml.Node
	// path identifies the slot, and stays the same when other keys are edited. key is its last
	// element.
	path, key string
	// related returns the other values in the file that decide where the secret is sent.
	related func() []string
}

func (s slot) destination() []string { return append([]string{s.key}, s.related()...) }

// secretSlots returns the file's slots, in an order that depends only on the file's keys. A
// webhook's token comes after the webhook's URL, which is the token's destination.
func (f *File) secretSlots() (out []slot) {
	addSlot := func(parentPath string, mapping *yaml.Node, key string, related func() []string) {
		i := valueIndex(mapping, key)
		if i < 0 || resolveAlias(mapping.Content[i]).Kind != yaml.ScalarNode {
			return
		}
		// Copy an aliased secret, because each use has its own destination.
		if alias := mapping.Content[i]; alias.Kind == yaml.AliasNode {
			mapping.Content[i] = newScalar(alias.Alias.Value)
			mapping.Content[i].Line = alias.Line
		}
		out = append(out, slot{mapping.Content[i], &mapping.Content[i], parentPath + "/" + key, key, related})
	}

	// A URL is its own destination, so it has no related values.
	noRelated := func() []string { return nil }
	for _, receiver := range listItems(nodeAt(f.root, Receivers)) {
		path := Receivers + "/" + stringAt(receiver, "name")
		for _, key := range []string{"webhook", "teams", "url"} {
			addSlot(path, receiver, key, noRelated)
		}
		addSlot(path, receiver, "token", func() []string { return []string{strings.TrimSpace(stringAt(receiver, "webhook"))} })
	}

	smtp := nodeAt(f.root, "smtp")
	oauth := nodeAt(smtp, "oauth2")
	login := func() []string {
		return []string{stringAt(smtp, "server"), stringAt(smtp, "username"), strings.TrimSpace(stringAt(smtp, "ca"))}
	}
	addSlot("smtp", smtp, "password", login)
	addSlot("smtp", oauth, "client_secret", func() []string {
		return append(login(), stringAt(oauth, "token_url"), stringAt(oauth, "client_id"), stringAt(oauth, "scopes"))
	})

	// The heartbeat is either a URL or a mapping with a URL. Both forms get the same path and key.
	heartbeatIndex := len(out)
	addSlot("", f.root, "heartbeat", noRelated)
	addSlot("", nodeAt(f.root, "heartbeat"), "url", noRelated)
	if len(out) > heartbeatIndex {
		out[heartbeatIndex].path, out[heartbeatIndex].key = "heartbeat", "heartbeat"
	}
	return out
}

// maskSecret returns the text that people see in place of a secret. A URL keeps its scheme, and
// usually its host, before the placeholder. A URL that is only a scheme and a host is returned
// unmasked.
func (s slot) maskSecret(secret, placeholder string) string {
	secret = strings.TrimSpace(secret)
	switch u, err := url.Parse(secret); {
	case err != nil || u.Scheme == "" || s.key == "token" || s.key == "password" || s.key == "client_secret":
		return placeholder
	case s.key == "url": // even the host may be a token
		return u.Scheme + "://" + placeholder
	case strings.TrimSuffix(secret, "/") == u.Scheme+"://"+u.Host:
		return secret
	default:
		return u.Scheme + "://" + u.Host + "/" + placeholder
	}
}

// InheritSecrets replaces each bare placeholder by a named one, which refers to the secret in the
// same slot of the current file. revision is that file's revision. current may contain placeholders
// or the unsealed secrets.
func (f *File) InheritSecrets(current *File, revision uint64) {
	// byPath maps a slot's path to the named placeholder for the current file's secret there.
	byPath := map[string]string{}
	for i, s := range current.secretSlots() {
		if byPath[s.path] = placeholderPattern.FindString(s.node.Value); byPath[s.path] == "" || byPath[s.path] == Hidden {
			byPath[s.path] = fmt.Sprintf("<hidden:%s.%d>", WholeFileName(revision), i+1)
		}
	}

	for _, s := range f.secretSlots() {
		if named := byPath[s.path]; named != "" {
			s.node.Value = strings.Replace(s.node.Value, Hidden, named, 1)
		}
	}
}

// Names returns the names of the secrets that the file's placeholders refer to, sorted and without
// duplicates. A bare placeholder gives the empty name.
func (f *File) Names() (out []string) {
	for _, s := range f.secretSlots() {
		if match := placeholderPattern.FindStringSubmatch(s.node.Value); match != nil {
			out = append(out, match[1])
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Mistake describes a placeholder that Reveal cannot replace.
type Mistake struct {
	Line   int
	Reason string
}

// Reveal replaces the placeholders by their secrets, and returns a Mistake for each placeholder
// that it cannot replace. secrets maps a secret's name to its unsealed text.
func (f *File) Reveal(secrets map[string][]byte) (mistakes []Mistake) {
	// wholeFileSlots caches the slots of the files that were sealed whole, by the name of their
	// secret.
	wholeFileSlots := map[string][]slot{}

	// Note the destinations before any secret is revealed. A token's destination is its webhook,
	// and the person who sealed the token may have known that only as a placeholder. A file that
	// was sealed whole has the real URL, so its secrets are checked against the revealed
	// destination instead.
	slots := f.secretSlots()
	maskedDestinations := [][]string{}
	for _, s := range slots {
		maskedDestinations = append(maskedDestinations, s.destination())
	}

	for i, s := range slots {
		match := placeholderPattern.FindStringSubmatch(s.node.Value)
		if match == nil {
			continue
		}

		// Find the secret: either the Nth secret of a file that was sealed whole, or a document of
		// its own. It stays empty if it is not found.
		var secret secretDocument
		destination := maskedDestinations[i]
		if name := match[1]; strings.HasPrefix(name, wholeFilePrefix) {
			if _, isCached := wholeFileSlots[name]; !isCached {
				if wholeFile, err := Parse(secrets[name]); err == nil {
					wholeFileSlots[name] = wholeFile.secretSlots()
				}
			}
			if n, _ := strconv.Atoi(match[2]); n >= 1 && n <= len(wholeFileSlots[name]) {
				secret, destination = secretDocument{wholeFileSlots[name][n-1].destination(), wholeFileSlots[name][n-1].node.Value}, s.destination()
			}
		} else if json.Unmarshal(secrets[name], &secret) != nil {
			secret = secretDocument{}
		}

		switch {
		case secret.Value == "" || placeholderPattern.MatchString(secret.Value):
			mistakes = append(mistakes, Mistake{s.node.Line, match[0] + " stands for no secret that this controller has; put the real value back"})
		// Both the destination and the visible text around the placeholder must be those that the
		// secret was sealed with.
		case !slices.Equal(secret.Destination, destination) || strings.TrimSpace(s.node.Value) != s.maskSecret(secret.Value, match[0]):
			mistakes = append(mistakes, Mistake{s.node.Line, "the hidden " + s.key + " was given for another server, address or user; to send it there, put the real value back"})
		default:
			revealed := *s.node // Replace a copy, so that an alias of this node keeps the placeholder.
			revealed.Value = secret.Value
			revealed.Tag = "!!str"
			*s.ref = &revealed
		}
	}
	return mistakes
}
