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

// Hidden is the bare placeholder.
const Hidden = "<hidden>"

// wholePrefix begins the name of a secret that holds a file which was sealed whole.
const wholePrefix = "file-"

var placeholder = regexp.MustCompile(`<hidden(?::([a-z0-9-]{1,40})(?:\.(\d{1,5}))?)?>`)

// WholeName is the name under which a revision that was sealed whole is kept for its secrets.
func WholeName(revision uint64) string { return wholePrefix + strconv.FormatUint(revision, 10) }

// sealed is the text of a secret's document, in JSON.
type sealed struct {
	Destination []string `json:"destination"`
	Value       string   `json:"value"`
}

// slot is a place in a file that takes a secret.
type slot struct {
	node *yaml.Node
	// holder is where the tree has the node.
	holder **yaml.Node
	// place is the same before and after an edit of other keys; key is its last part.
	place, key string
	// around gives the other values that decide where the secret is sent.
	around func() []string
}

func (s slot) destination() []string { return append([]string{s.key}, s.around()...) }

// slots lists them in an order that follows from the file's keys alone. A webhook's token comes
// after its URL, which is its destination.
func (f *File) slots() (out []slot) {
	add := func(place string, in *yaml.Node, key string, around func() []string) {
		i := find(in, key)
		if i < 0 || resolve(in.Content[i]).Kind != yaml.ScalarNode {
			return
		}
		if alias := in.Content[i]; alias.Kind == yaml.AliasNode { // each use has its own destination
			in.Content[i] = scalar(alias.Alias.Value)
			in.Content[i].Line = alias.Line
		}
		out = append(out, slot{in.Content[i], &in.Content[i], place + "/" + key, key, around})
	}
	itself := func() []string { return nil }
	for _, r := range list(get(f.root, Receivers)) {
		place := Receivers + "/" + value(r, "name")
		for _, key := range []string{"webhook", "teams", "url"} {
			add(place, r, key, itself)
		}
		add(place, r, "token", func() []string { return []string{strings.TrimSpace(value(r, "webhook"))} })
	}
	smtp := get(f.root, "smtp")
	oauth := get(smtp, "oauth2")
	login := func() []string {
		return []string{value(smtp, "server"), value(smtp, "username"), strings.TrimSpace(value(smtp, "ca"))}
	}
	add("smtp", smtp, "password", login)
	add("smtp", oauth, "client_secret", func() []string {
		return append(login(), value(oauth, "token_url"), value(oauth, "client_id"), value(oauth, "scopes"))
	})
	before := len(out)
	add("", f.root, "heartbeat", itself)
	add("", get(f.root, "heartbeat"), "url", itself)
	if len(out) > before {
		out[before].place, out[before].key = "heartbeat", "heartbeat"
	}
	return out
}

// shown is a secret as people see it. It is the value itself where that is only a host's address.
func (s slot) shown(secret, placeholder string) string {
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

// Inherit names the secret that each bare placeholder stands for: the one that a revision of the
// file has in the same place. That file may be as it is shown, or unsealed.
func (f *File) Inherit(inForce *File, revision uint64) {
	held := map[string]string{}
	for i, s := range inForce.slots() {
		if held[s.place] = placeholder.FindString(s.node.Value); held[s.place] == "" || held[s.place] == Hidden {
			held[s.place] = fmt.Sprintf("<hidden:%s.%d>", WholeName(revision), i+1)
		}
	}
	for _, s := range f.slots() {
		if named := held[s.place]; named != "" {
			s.node.Value = strings.Replace(s.node.Value, Hidden, named, 1)
		}
	}
}

// Names lists the secrets that placeholders name. A bare one has the empty name.
func (f *File) Names() (out []string) {
	for _, s := range f.slots() {
		if m := placeholder.FindStringSubmatch(s.node.Value); m != nil {
			out = append(out, m[1])
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Mistake is a placeholder that cannot be replaced.
type Mistake struct {
	Line   int
	Reason string
}

// Reveal replaces placeholders by their secrets. secrets has the unsealed text of each by its name.
func (f *File) Reveal(secrets map[string][]byte) (mistakes []Mistake) {
	wholes := map[string][]slot{}
	// Whoever seals a token may know its webhook only by its placeholder. A file that was sealed
	// whole has the URL itself.
	slots := f.slots()
	written := [][]string{}
	for _, s := range slots {
		written = append(written, s.destination())
	}
	for i, s := range slots {
		m := placeholder.FindStringSubmatch(s.node.Value)
		if m == nil {
			continue
		}
		var secret sealed
		destination := written[i]
		if name := m[1]; strings.HasPrefix(name, wholePrefix) {
			if _, read := wholes[name]; !read {
				if whole, err := Parse(secrets[name]); err == nil {
					wholes[name] = whole.slots()
				}
			}
			if n, _ := strconv.Atoi(m[2]); n >= 1 && n <= len(wholes[name]) {
				secret, destination = sealed{wholes[name][n-1].destination(), wholes[name][n-1].node.Value}, s.destination()
			}
		} else if json.Unmarshal(secrets[name], &secret) != nil {
			secret = sealed{}
		}
		switch {
		case secret.Value == "" || placeholder.MatchString(secret.Value):
			mistakes = append(mistakes, Mistake{s.node.Line, m[0] + " stands for no secret that this controller has; put the real value back"})
		case !slices.Equal(secret.Destination, destination) || strings.TrimSpace(s.node.Value) != s.shown(secret.Value, m[0]):
			mistakes = append(mistakes, Mistake{s.node.Line, "the hidden " + s.key + " was given for another server, address or user; to send it there, put the real value back"})
		default:
			revealed := *s.node // an alias elsewhere keeps the placeholder
			revealed.Value = secret.Value
			revealed.Tag = "!!str"
			*s.holder = &revealed
		}
	}
	return mistakes
}
