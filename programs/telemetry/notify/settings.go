package notify

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // every controller must know the zone that one of them accepted

	"go.yaml.in/yaml/v3"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/receivers"
	"warren/programs/telemetry/internal/yamlfile"
)

// settings is a receivers file that has been read. It is immutable.
type settings struct {
	receivers      []*receiver
	server         *smtpServer    // nil is none
	zone           *time.Location // nil is none
	heartbeat      sender         // nil is none
	heartbeatEvery time.Duration
}

// receiver is the one of that name, or nil.
func (s *settings) receiver(name string) *receiver {
	for _, r := range s.receivers {
		if r.name == name {
			return r
		}
	}
	return nil
}

const (
	maxFile   = receivers.MaxFile
	maxList   = 1000
	maxErrors = 20
	// hidden stands for a secret.
	hidden = receivers.Hidden
)

var plainWord = regexp.MustCompile(`^[\pL\pN][\pL\pN ._-]{0,62}$`)

// parser walks a YAML tree by hand: decoding into structs would lose the lines,
// and its errors quote values, which may be secrets.
type parser struct {
	result  *fleetv1.CheckReceiversResponse
	secrets map[*yaml.Node]string // what is shown in place of each
	known   vocabulary
}

// parse reads a receivers file. The settings are nil where the result has errors. Placeholders
// are errors unless known has secrets.
func parse(text []byte, known vocabulary) (*settings, *fleetv1.CheckReceiversResponse) {
	p := &parser{result: &fleetv1.CheckReceiversResponse{}, secrets: map[*yaml.Node]string{}, known: known}
	root := p.document(text)
	if root == nil {
		return nil, p.result
	}
	if known.secrets != nil {
		p.reveal(root)
	}
	receivers.Of(root).Respell()
	s := p.settings(root)
	p.redact(root)
	var out strings.Builder
	enc := yaml.NewEncoder(&out)
	enc.SetIndent(2)
	if err := errors.Join(enc.Encode(root), enc.Close()); err != nil {
		p.fail(0, "the file cannot be written back as YAML")
	}
	if errs := p.result.GetErrors(); len(errs) > 0 {
		slices.SortStableFunc(errs, func(a, b *fleetv1.ReceiversError) int { return int(a.GetLine()) - int(b.GetLine()) })
		return nil, &fleetv1.CheckReceiversResponse{Errors: errs}
	}
	p.result.Redacted = out.String()
	return s, p.result
}

// reveal replaces the placeholders of a file by their secrets.
func (p *parser) reveal(root *yaml.Node) {
	file := receivers.Of(root)
	if inForce, err := receivers.Parse(p.known.inForce.GetBody()); err == nil {
		file.Inherit(inForce, p.known.inForce.GetRevision())
	}
	for _, mistake := range file.Reveal(p.known.secrets) {
		p.fail(mistake.Line, "%s", mistake.Reason)
	}
}

func (p *parser) fail(line int, format string, args ...any) {
	errs := p.result.GetErrors()
	// A second error in one line usually follows from the first.
	if len(errs) < maxErrors && !slices.ContainsFunc(errs, func(e *fleetv1.ReceiversError) bool { return int(e.GetLine()) == line }) {
		p.result.Errors = append(errs, &fleetv1.ReceiversError{Line: uint32(line), Message: fmt.Sprintf(format, args...)})
	}
}

func (p *parser) warn(format string, args ...any) {
	warning := fmt.Sprintf(format, args...)
	if len(p.result.GetWarnings()) < maxErrors && !slices.Contains(p.result.GetWarnings(), warning) {
		p.result.Warnings = append(p.result.Warnings, warning)
	}
}

// document is the root of the file's only YAML document, or nil.
func (p *parser) document(file []byte) (root *yaml.Node) {
	text, err := yamlfile.Text(file, maxFile)
	if err == nil {
		root, err = yamlfile.Root(text)
	}
	if err == nil {
		err = yamlfile.Expect(root, yamlfile.Receivers)
	}
	switch mistake, hasLine := errors.AsType[*yamlfile.Error](err); {
	case hasLine:
		p.fail(mistake.Line, "%s", mistake.Reason)
	case errors.Is(err, yamlfile.ErrEmpty):
		p.fail(0, `%v; to notify nobody, write "receivers: []"`, err)
	case err != nil:
		p.fail(0, "%v", err)
	default:
		return root
	}
	return nil
}

func (p *parser) settings(root *yaml.Node) *settings {
	if p.known.customer != "" {
		return p.customerSettings(root)
	}
	f := p.fields(root, "receivers", "routes", "smtp", "timezone", "heartbeat")
	s := &settings{}
	s.server = p.smtp(f["smtp"])
	p.receiversAndRoutes(f, s)
	if n := f["heartbeat"]; n != nil {
		s.heartbeatEvery = time.Minute
		if n.Kind == yaml.MappingNode {
			beat := p.fields(n, "url", "every")
			if beat["every"] != nil {
				s.heartbeatEvery = p.duration(beat["every"])
			}
			n = p.require(n, beat, "url")
		}
		s.heartbeat = ping{p.endpoint(n)}
	}
	return s
}

// receiversAndRoutes reads these two sections of a file into s, and its time zone.
func (p *parser) receiversAndRoutes(f map[string]*yaml.Node, s *settings) {
	for _, n := range p.list(f["receivers"]) {
		r := p.receiver(n, s.server)
		if s.receiver(r.name) != nil {
			p.fail(n.Line, "there is already a receiver named %q", r.name)
		}
		s.receivers = append(s.receivers, r)
		p.result.Receivers = append(p.result.Receivers, r.name)
	}
	s.zone = cmp.Or(p.zone(f["timezone"]), s.zone)
	for _, n := range p.list(f["routes"]) {
		p.route(n, s, s.zone)
		p.result.Routes++
	}
	for _, r := range s.receivers {
		r.zone = cmp.Or(r.zone, s.zone)
		if len(r.routes) == 0 {
			p.warn("no route leads to receiver %q, so it gets no alerts", r.name)
		}
	}
}

func isNull(n *yaml.Node) bool { return n.ShortTag() == "!!null" }

func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// fields reads a mapping that may have the known keys.
func (p *parser) fields(n *yaml.Node, known ...string) map[string]*yaml.Node {
	keys := strings.Join(known, ", ")
	if n.Kind != yaml.MappingNode {
		p.fail(n.Line, `expected "key: value" here; the keys are %s`, keys)
		return nil
	}
	out := map[string]*yaml.Node{}
	for pair := range slices.Chunk(n.Content, 2) {
		switch key := pair[0]; {
		case !plainWord.MatchString(key.Value):
			p.fail(key.Line, "unknown key; the keys here are %s", keys)
		case !slices.Contains(known, key.Value):
			p.fail(key.Line, "unknown key %q; the keys here are %s", key.Value, keys)
		case out[key.Value] != nil:
			p.fail(key.Line, "%q is given twice", key.Value)
		default:
			out[key.Value] = resolve(pair[1])
		}
	}
	return out
}

// require is the value of a key of the mapping n, or an empty one after an error.
func (p *parser) require(n *yaml.Node, fields map[string]*yaml.Node, key string) *yaml.Node {
	if fields[key] == nil {
		p.fail(n.Line, "%q is missing", key)
		return &yaml.Node{Line: n.Line}
	}
	return fields[key]
}

// list reads a sequence; a single value is a list of one.
func (p *parser) list(n *yaml.Node) []*yaml.Node {
	switch {
	case n == nil || isNull(n):
		return nil
	case n.Kind != yaml.SequenceNode:
		return []*yaml.Node{n}
	case len(n.Content) > maxList:
		p.fail(n.Line, "this list has %d items; the limit is %d", len(n.Content), maxList)
		return nil
	}
	out := make([]*yaml.Node, len(n.Content))
	for i, item := range n.Content {
		out[i] = resolve(item)
	}
	return out
}

// text reads a scalar, and is empty for a key that was left out.
func (p *parser) text(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	if n.Kind != yaml.ScalarNode || isNull(n) || n.Value == "" {
		p.fail(n.Line, "expected one value here; put it in quotes if it starts with punctuation")
	}
	if strings.Contains(n.Value, hidden) || strings.Contains(n.Value, "<hidden:") {
		p.fail(n.Line, `%s stands for a secret that "warren alerts notify show" leaves out; put the real value back`, hidden)
	}
	return n.Value
}

// texts reads one or more scalars.
func (p *parser) texts(n *yaml.Node) []string {
	var out []string
	for _, item := range p.list(n) {
		out = append(out, p.text(item))
	}
	if n != nil && len(out) == 0 {
		p.fail(n.Line, "expected at least one value here")
	}
	return out
}

// secret reads a scalar that is never shown.
func (p *parser) secret(n *yaml.Node) string {
	p.secrets[n] = hidden
	return p.text(n)
}

// wantTrue reads a switch, which is off by being left out.
func (p *parser) wantTrue(n *yaml.Node) {
	if p.text(n) != "true" {
		p.fail(n.Line, "expected true here; to switch it off, remove the line")
	}
}

func (p *parser) duration(n *yaml.Node) time.Duration {
	d, err := time.ParseDuration(p.text(n))
	if err != nil || d < time.Second {
		p.fail(n.Line, "expected a duration of a second or more, such as 30s, 15m or 24h")
	}
	return d
}

// zone is nil for a key that was left out.
func (p *parser) zone(n *yaml.Node) *time.Location {
	if n == nil {
		return nil
	}
	zone, err := time.LoadLocation(p.text(n))
	if err != nil || zone == time.Local {
		p.fail(n.Line, "unknown time zone %q; use a name such as Europe/Berlin or UTC", n.Value)
		return time.UTC
	}
	return zone
}

// redact hides the secrets, and drops the comments, where old secrets end up.
func (p *parser) redact(n *yaml.Node) {
	n.HeadComment = ""
	n.LineComment = ""
	n.FootComment = ""
	if shown, ok := p.secrets[n]; ok {
		n.Value = shown
		n.Tag = "!!str"
		n.Style = 0
	}
	for _, child := range n.Content {
		p.redact(child)
	}
}
