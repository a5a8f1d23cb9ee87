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

// settings is a parsed receivers file. It is immutable.
type settings struct {
	receivers         []*receiver
	server            *smtpServer    // may be nil
	zone              *time.Location // may be nil
	heartbeat         sender         // may be nil
	heartbeatInterval time.Duration
}

// receiverNamed returns the receiver with that name, or nil.
func (s *settings) receiverNamed(name string) *receiver {
	for _, r := range s.receivers {
		if r.name == name {
			return r
		}
	}
	return nil
}

const (
	maxFileBytes = receivers.MaxFile
	maxListItems = 1000
	maxErrors    = 20
	// hiddenSecret is the placeholder that is shown instead of a secret.
	hiddenSecret = receivers.Hidden
)

// plainWord matches a valid name of a receiver, and the keys that are safe to quote in an error.
var plainWord = regexp.MustCompile(`^[\pL\pN][\pL\pN ._-]{0,62}$`)

// parser parses a receivers file, and collects the errors and warnings in result. It walks the YAML
// tree by hand, because decoding into structs would lose the line numbers, and the decoder's errors
// quote values, which may be secrets.
type parser struct {
	result     *fleetv1.CheckReceiversResponse
	redactions map[*yaml.Node]string // the text to show instead of each secret
	env        parserEnv
}

// parseFile parses a receivers file. The settings are nil if the result has errors. Placeholders
// for secrets are errors unless env has secrets.
func parseFile(text []byte, env parserEnv) (*settings, *fleetv1.CheckReceiversResponse) {
	p := &parser{result: &fleetv1.CheckReceiversResponse{}, redactions: map[*yaml.Node]string{}, env: env}
	root := p.parseDocument(text)
	if root == nil {
		return nil, p.result
	}

	if env.secrets != nil {
		p.revealSecrets(root)
	}
	receivers.FromNode(root).NormaliseValues()
	s := p.parseSettings(root)

	// Write the file back without its secrets, so that it can be shown.
	p.redactSecrets(root)
	var out strings.Builder
	enc := yaml.NewEncoder(&out)
	enc.SetIndent(2)
	if err := errors.Join(enc.Encode(root), enc.Close()); err != nil {
		p.addError(0, "the file cannot be written back as YAML")
	}

	if errs := p.result.GetErrors(); len(errs) > 0 {
		slices.SortStableFunc(errs, func(a, b *fleetv1.ReceiversError) int { return int(a.GetLine()) - int(b.GetLine()) })
		return nil, &fleetv1.CheckReceiversResponse{Errors: errs}
	}
	p.result.Redacted = out.String()
	return s, p.result
}

// revealSecrets replaces the placeholders in a file by their secrets.
func (p *parser) revealSecrets(root *yaml.Node) {
	file := receivers.FromNode(root)
	if current, err := receivers.Parse(p.env.currentFile.GetBody()); err == nil {
		file.InheritSecrets(current, p.env.currentFile.GetRevision())
	}
	for _, mistake := range file.Reveal(p.env.secrets) {
		p.addError(mistake.Line, "%s", mistake.Reason)
	}
}

func (p *parser) addError(line int, format string, args ...any) {
	errs := p.result.GetErrors()
	// A second error in one line usually follows from the first.
	if len(errs) < maxErrors && !slices.ContainsFunc(errs, func(e *fleetv1.ReceiversError) bool { return int(e.GetLine()) == line }) {
		p.result.Errors = append(errs, &fleetv1.ReceiversError{Line: uint32(line), Message: fmt.Sprintf(format, args...)})
	}
}

func (p *parser) addWarning(format string, args ...any) {
	warning := fmt.Sprintf(format, args...)
	if len(p.result.GetWarnings()) < maxErrors && !slices.Contains(p.result.GetWarnings(), warning) {
		p.result.Warnings = append(p.result.Warnings, warning)
	}
}

// parseDocument returns the root of the file's only YAML document, or nil after an error.
func (p *parser) parseDocument(file []byte) (root *yaml.Node) {
	text, err := yamlfile.Text(file, maxFileBytes)
	if err == nil {
		root, err = yamlfile.Root(text)
	}
	if err == nil {
		err = yamlfile.Expect(root, yamlfile.Receivers)
	}

	switch mistake, hasLine := errors.AsType[*yamlfile.Error](err); {
	case hasLine:
		p.addError(mistake.Line, "%s", mistake.Reason)
	case errors.Is(err, yamlfile.ErrEmpty):
		p.addError(0, `%v; to notify nobody, write "receivers: []"`, err)
	case err != nil:
		p.addError(0, "%v", err)
	default:
		return root
	}
	return nil
}

func (p *parser) parseSettings(root *yaml.Node) *settings {
	if p.env.customer != "" {
		return p.parseCustomerSettings(root)
	}

	f := p.parseMapping(root, "receivers", "routes", "smtp", "timezone", "heartbeat")
	s := &settings{}
	s.server = p.parseSMTP(f["smtp"])
	p.parseReceiversAndRoutes(f, s)

	// The heartbeat is either just a URL, or a mapping with the URL and an interval.
	if n := f["heartbeat"]; n != nil {
		s.heartbeatInterval = time.Minute
		if n.Kind == yaml.MappingNode {
			heartbeatFields := p.parseMapping(n, "url", "every")
			if heartbeatFields["every"] != nil {
				s.heartbeatInterval = p.parseDuration(heartbeatFields["every"])
			}
			n = p.requireField(n, heartbeatFields, "url")
		}
		s.heartbeat = heartbeatSender{p.parseEndpoint(n)}
	}
	return s
}

// parseReceiversAndRoutes parses a file's receivers, routes and time zone into s. f holds the
// file's top-level fields.
func (p *parser) parseReceiversAndRoutes(f map[string]*yaml.Node, s *settings) {
	for _, n := range p.parseList(f["receivers"]) {
		r := p.parseReceiver(n, s.server)
		if s.receiverNamed(r.name) != nil {
			p.addError(n.Line, "there is already a receiver named %q", r.name)
		}
		s.receivers = append(s.receivers, r)
		p.result.Receivers = append(p.result.Receivers, r.name)
	}

	s.zone = cmp.Or(p.parseZone(f["timezone"]), s.zone)
	for _, n := range p.parseList(f["routes"]) {
		p.parseRoute(n, s, s.zone)
		p.result.Routes++
	}

	for _, r := range s.receivers {
		r.zone = cmp.Or(r.zone, s.zone)
		if len(r.routes) == 0 {
			p.addWarning("no route leads to receiver %q, so it gets no alerts", r.name)
		}
	}
}

func isNull(n *yaml.Node) bool { return n.ShortTag() == "!!null" }

func resolveAlias(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// parseMapping returns the values of a mapping by key, and reports unknown and repeated keys as
// errors.
func (p *parser) parseMapping(n *yaml.Node, allowedKeys ...string) map[string]*yaml.Node {
	keys := strings.Join(allowedKeys, ", ")
	if n.Kind != yaml.MappingNode {
		p.addError(n.Line, `expected "key: value" here; the keys are %s`, keys)
		return nil
	}

	out := map[string]*yaml.Node{}
	for pair := range slices.Chunk(n.Content, 2) {
		switch key := pair[0]; {
		case !plainWord.MatchString(key.Value):
			p.addError(key.Line, "unknown key; the keys here are %s", keys)
		case !slices.Contains(allowedKeys, key.Value):
			p.addError(key.Line, "unknown key %q; the keys here are %s", key.Value, keys)
		case out[key.Value] != nil:
			p.addError(key.Line, "%q is given twice", key.Value)
		default:
			out[key.Value] = resolveAlias(pair[1])
		}
	}
	return out
}

// requireField returns a value from the fields of the mapping n. If the key is missing, it reports
// an error and returns an empty node.
func (p *parser) requireField(n *yaml.Node, fields map[string]*yaml.Node, key string) *yaml.Node {
	if fields[key] == nil {
		p.addError(n.Line, "%q is missing", key)
		return &yaml.Node{Line: n.Line}
	}
	return fields[key]
}

// parseList returns the items of a sequence. A single value counts as a list of one.
func (p *parser) parseList(n *yaml.Node) []*yaml.Node {
	switch {
	case n == nil || isNull(n):
		return nil
	case n.Kind != yaml.SequenceNode:
		return []*yaml.Node{n}
	case len(n.Content) > maxListItems:
		p.addError(n.Line, "this list has %d items; the limit is %d", len(n.Content), maxListItems)
		return nil
	}

	out := make([]*yaml.Node, len(n.Content))
	for i, item := range n.Content {
		out[i] = resolveAlias(item)
	}
	return out
}

// parseString returns a scalar's value, or "" if the key was left out.
func (p *parser) parseString(n *yaml.Node) string {
	if n == nil {
		return ""
	}

	if n.Kind != yaml.ScalarNode || isNull(n) || n.Value == "" {
		p.addError(n.Line, "expected one value here; put it in quotes if it starts with punctuation")
	}
	if strings.Contains(n.Value, hiddenSecret) || strings.Contains(n.Value, "<hidden:") {
		p.addError(n.Line, `%s stands for a secret that "warren alerts notify show" leaves out; put the real value back`, hiddenSecret)
	}
	return n.Value
}

// parseStrings returns the values of one or more scalars, or nil if the key was left out.
func (p *parser) parseStrings(n *yaml.Node) []string {
	var out []string
	for _, item := range p.parseList(n) {
		out = append(out, p.parseString(item))
	}
	if n != nil && len(out) == 0 {
		p.addError(n.Line, "expected at least one value here")
	}
	return out
}

// parseSecret is like parseString, and marks the value to be redacted.
func (p *parser) parseSecret(n *yaml.Node) string {
	p.redactions[n] = hiddenSecret
	return p.parseString(n)
}

// requireTrue checks the value of an option that can only be true. The option is turned off by
// leaving it out.
func (p *parser) requireTrue(n *yaml.Node) {
	if p.parseString(n) != "true" {
		p.addError(n.Line, "expected true here; to switch it off, remove the line")
	}
}

func (p *parser) parseDuration(n *yaml.Node) time.Duration {
	d, err := time.ParseDuration(p.parseString(n))
	if err != nil || d < time.Second {
		p.addError(n.Line, "expected a duration of a second or more, such as 30s, 15m or 24h")
	}
	return d
}

// parseZone returns the named time zone, or nil if the key was left out.
func (p *parser) parseZone(n *yaml.Node) *time.Location {
	if n == nil {
		return nil
	}

	zone, err := time.LoadLocation(p.parseString(n))
	if err != nil || zone == time.Local {
		p.addError(n.Line, "unknown time zone %q; use a name such as Europe/Berlin or UTC", n.Value)
		return time.UTC
	}
	return zone
}

// redactSecrets hides the secrets in a YAML tree. It also drops all comments, because old secrets
// tend to end up in them.
func (p *parser) redactSecrets(n *yaml.Node) {
	n.HeadComment = ""
	n.LineComment = ""
	n.FootComment = ""

	if shown, ok := p.redactions[n]; ok {
		n.Value = shown
		n.Tag = "!!str"
		n.Style = 0
	}
	for _, child := range n.Content {
		p.redactSecrets(child)
	}
}
