package profile

import (
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"warren/fleet/series"
	"warren/programs/poller/kind"
)

// The limits of a profile.
const (
	maxFile = 256 << 10 // in bytes
	maxList = 200       // items of one list or mapping
)

var (
	looksLikeOID = regexp.MustCompile(`^\.?([01]|iso)(\.(\d+|\*)){4,}$`)
	placeholder  = regexp.MustCompile(`^([^{}]*)\{([^{}]*)\}([^{}]*)$`)
	metricName   = regexp.MustCompile(`^[a-z_][a-z0-9_]{0,99}$`)
)

// Parse reads a profile. An error names the line where it can.
func Parse(name string, file []byte) (*Profile, error) {
	if len(file) > maxFile {
		return nil, fmt.Errorf("a profile has at most %d KiB", maxFile>>10)
	}
	var root, second yaml.Node
	decoder := yaml.NewDecoder(strings.NewReader(normalizeText(file)))
	err := decoder.Decode(&root)
	if errors.Is(err, io.EOF) {
		return nil, errors.New("the profile is empty")
	} else if err == nil {
		err = decoder.Decode(&second)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s, so the file is not valid YAML", kind.Text(strings.TrimPrefix(err.Error(), "yaml: ")))
	} else if err == nil && second.Content[0].Tag != "!!null" {
		return nil, fmt.Errorf("line %d: a file holds one profile", second.Line)
	}
	p := parser{Profile: &Profile{Name: name, Inventory: map[string]Text{}}}
	p.profile(root.Content[0])
	if p.err != nil {
		return nil, p.err
	}
	return p.Profile, nil
}

// parser fills in a Profile from YAML nodes. It goes on after an error, and keeps the first. Unless
// they need a line number for an error, its methods accept a nil node for a key that is missing.
type parser struct {
	*Profile
	err error
}

// fail records an error at the line of n, unless there is an earlier one.
func (p *parser) fail(n *yaml.Node, format string, args ...any) {
	if p.err == nil {
		p.err = fmt.Errorf("line %d: %s", n.Line, kind.Text(fmt.Sprintf(format, args...)))
	}
}

// profile fills in the Profile that the parser embeds from the top node of its file.
func (p *parser) profile(n *yaml.Node) {
	fields := p.fields(n, "description", "object-id", "sys-descr", "when", "class", "reader", "strict", "inventory", "metrics", "components", "states")
	p.Description = kind.Text(p.scalar(fields["description"]))
	p.Class = p.choice(fields["class"], "switch", "router", "firewall", "access point", "printer", "ups", "pdu", "storage", "server", "vm", "sensor", "service", "other")
	p.Reader = p.choice(fields["reader"], Readers()...)
	p.Strict = p.choice(fields["strict"], "true", "false") == "true"
	p.SysDescr = p.pattern(fields["sys-descr"])
	for _, id := range p.list(fields["object-id"]) {
		p.ObjectIDs = append(p.ObjectIDs, p.oid(id))
	}
	when := p.list(fields["when"])
	for _, item := range when {
		root, wildcard := strings.CutSuffix(p.scalar(item), ".*")
		p.When = append(p.When, p.normalizeOID(item, root))
		p.Wildcard = wildcard && len(when) == 1
		if wildcard && !p.Wildcard {
			p.fail(item, "an OID that ends in * has to be the only one of when")
		}
	}
	var readOIDs []string
	inventoryKeys := []string{"model", "serial", "firmware", "vendor"}
	inventory := p.fields(fields["inventory"], inventoryKeys...)
	for _, field := range inventoryKeys {
		if value := inventory[field]; value != nil {
			p.Inventory[field] = p.text(value)
			readOIDs = append(readOIDs, p.Inventory[field].OID)
		}
	}
	for _, item := range p.list(fields["metrics"]) {
		m := p.metric(item)
		p.Metrics = append(p.Metrics, m)
		readOIDs = append(readOIDs, m.OID)
	}
	for _, item := range p.list(fields["components"]) {
		c := p.component(item)
		p.Components = append(p.Components, c)
		readOIDs = append(readOIDs, c.OID)
	}
	for _, item := range p.list(fields["states"]) {
		s := p.state(item)
		p.States = append(p.States, s)
		readOIDs = append(readOIDs, s.OID)
	}
	if len(readOIDs) == 0 && p.Reader == "" && p.Class == "" {
		p.fail(n, "the profile reads nothing; give it metrics, components or inventory")
	}
	// A profile that does not say which devices it fits is used for those that have one of its OIDs.
	if len(p.When)+len(p.ObjectIDs) == 0 && p.SysDescr == nil {
		p.When = slices.DeleteFunc(readOIDs, func(oid string) bool { return oid == "" })
		if len(p.When) == 0 {
			p.fail(n, "say by when or object-id which devices the profile fits")
		}
	}
}

// entry reads the keys that metrics, components and states have in common.
func (p *parser) entry(n *yaml.Node, fields map[string]*yaml.Node) Entry {
	if fields["oid"] == nil {
		p.fail(n, "oid is missing")
	}
	e := Entry{OID: p.oid(fields["oid"]), Name: p.text(fields["name"]), Match: p.pattern(fields["match"]), Where: p.text(fields["where"])}
	if fields["where"] != nil && e.Where.OID == "" {
		p.fail(fields["where"], "where takes an OID, or {oid: OID, match: REGEXP}")
	}
	return e
}

func (p *parser) metric(n *yaml.Node) Metric {
	fields := p.fields(n, "metric", "oid", "name", "match", "where", "scale", "map")
	m := Metric{Entry: p.entry(n, fields), Metric: series.SensorValue, Scale: 1}
	if fields["metric"] != nil {
		m.Metric = p.scalar(fields["metric"])
	}
	known, builtIn := LookupMetric(m.Metric)
	m.Label = known.Label
	switch {
	case !metricName.MatchString(m.Metric):
		p.fail(fields["metric"], "%.60q is not a metric's name, which has small letters, digits and underscores", m.Metric)
	case !builtIn && strings.HasPrefix(m.Metric, "warren_"):
		p.fail(fields["metric"], "%s is not a metric that a profile can give; choose a name that does not begin with warren_", m.Metric)
	case !builtIn && (fields["name"] != nil || !strings.HasSuffix(m.OID, ".0")):
		m.Label = "name"
	case m.Metric == series.SensorValue && fields["name"] == nil:
		p.fail(n, "give the value a name, or a metric")
	case m.Label == "" && fields["name"] != nil:
		p.fail(fields["name"], "%s has one series for a device, so it takes no name", m.Metric)
	}
	if fields["scale"] != nil {
		m.Scale = p.number(fields["scale"])
	}
	if fields["map"] != nil {
		m.Map = map[string]float64{}
		p.pairs(fields["map"], func(key, value *yaml.Node) { m.Map[strings.ToLower(p.scalar(key))] = p.number(value) })
	}
	return m
}

// LookupMetric returns the description of one of warren's metrics that a profile may give. It
// excludes the metrics that the poller, the controllers or the readers of ports produce.
func LookupMetric(name string) (series.Metric, bool) {
	reserved := []string{series.AgentlessUp, series.Up, series.ClockOffset, series.Omitted, series.SectionUnreadable, series.Messages}
	if slices.Contains(reserved, name) || strings.HasPrefix(name, "warren_interface_") || strings.HasPrefix(name, "warren_probe_") {
		return series.Metric{}, false
	}
	for _, m := range series.Polled() {
		if m.Name == name {
			return m, true
		}
	}
	return series.Lookup(name)
}

func (p *parser) component(n *yaml.Node) Component {
	fields := p.fields(n, "kind", "oid", "name", "match", "where", "map", "detail", "model", "serial")
	if fields["kind"] == nil {
		p.fail(n, "kind is missing")
	}
	c := Component{
		Entry: p.entry(n, fields), Map: map[string]string{}, Detail: p.text(fields["detail"]), Model: p.text(fields["model"]), Serial: p.text(fields["serial"]),
		Kind: p.choice(fields["kind"], "disk", "array", "fan", "power supply", "battery", "temperature", "memory", "processor", "system"),
	}
	p.pairs(fields["map"], func(key, value *yaml.Node) {
		c.Map[strings.ToLower(p.scalar(key))] = p.choice(value, "ok", "warning", "failed", "absent", "unknown")
	})
	return c
}

func (p *parser) state(n *yaml.Node) State {
	fields := p.fields(n, "oid", "name", "match", "where", "healthy", "warning", "critical")
	if fields["name"] == nil || fields["healthy"] == nil {
		p.fail(n, "give the state a name, and list its values that are healthy")
	}
	s := State{Entry: p.entry(n, fields), Problems: map[string]Problem{}}
	add := func(value *yaml.Node, problem Problem) {
		text := strings.ToLower(p.scalar(value))
		if _, listed := s.Problems[text]; listed {
			p.fail(value, "%.60q is given twice", text)
		}
		s.Problems[text] = problem
	}
	for _, value := range p.list(fields["healthy"]) {
		add(value, Problem{})
	}
	p.pairs(fields["warning"], func(value, text *yaml.Node) { add(value, Problem{kind.Warning, p.scalar(text)}) })
	p.pairs(fields["critical"], func(value, text *yaml.Node) { add(value, Problem{kind.Critical, p.scalar(text)}) })
	return s
}

// text reads a Text, which is written as an OID, as words with at most one {OID} or {index}, or as
// {oid: OID, match: PATTERN}.
func (p *parser) text(n *yaml.Node) Text {
	if n != nil && resolved(n).Kind == yaml.MappingNode {
		e := p.entry(n, p.fields(n, "oid", "match"))
		return Text{OID: e.OID, Match: e.Match}
	}
	literal := p.scalar(n)
	switch parts := placeholder.FindStringSubmatch(literal); {
	case looksLikeOID.MatchString(literal):
		return Text{OID: p.oid(n)}
	case parts != nil && parts[2] == "index":
		return Text{Before: parts[1], Index: true, After: parts[3]}
	case parts != nil:
		return Text{Before: parts[1], OID: p.normalizeOID(n, parts[2]), After: parts[3]}
	case strings.ContainsAny(literal, "{}"):
		p.fail(n, "a text can hold one {OID} or {index}")
	case strings.Contains(literal, "::"):
		p.oid(n) // a name such as IF-MIB::ifName, for which oid records the error
	}
	return Text{Before: literal}
}

func (p *parser) oid(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	return p.normalizeOID(n, p.scalar(n))
}

// normalizeOID validates an OID, and returns it in the form of agents' replies: numbers, with a
// leading dot. n is the node that an error points to.
func (p *parser) normalizeOID(n *yaml.Node, text string) string {
	parts := strings.Split(strings.Trim(text, ". "), ".")
	if parts[0] == "iso" { // as snmpwalk prints it without MIBs
		parts[0] = "1"
	}
	valid := len(parts) >= 3 && len(parts) <= 128 && parts[0] == "1" && len(parts[1]) == 1 && parts[1] != "*"
	for i, part := range parts {
		if number, err := strconv.ParseUint(part, 10, 32); err == nil {
			parts[i] = strconv.FormatUint(number, 10)
		} else if part != "*" {
			valid = false
		} else if !p.Wildcard {
			p.fail(n, "* stands for the number after the OID of when, which has to end in .*")
		}
	}
	if !valid {
		p.fail(n, "%.60q is not an OID in numbers, such as 1.3.6.1.2.1.1.5.0; snmptranslate -On gives them for a name", text)
	}
	return "." + strings.Join(parts, ".")
}

func (p *parser) pattern(n *yaml.Node) *regexp.Regexp {
	if n == nil {
		return nil
	}
	pattern, err := regexp.Compile(p.scalar(n))
	if err != nil {
		p.fail(n, "%v", err)
	}
	return pattern
}

func (p *parser) number(n *yaml.Node) float64 {
	number, err := strconv.ParseFloat(p.scalar(n), 64)
	if err != nil || math.IsNaN(number) || math.IsInf(number, 0) {
		p.fail(n, "%.60q is not a number, such as 0.1", p.scalar(n))
	}
	return number
}

// choice returns a scalar in lower case, which has to be one of choices.
func (p *parser) choice(n *yaml.Node, choices ...string) string {
	word := strings.ToLower(p.scalar(n))
	if n != nil && !slices.Contains(choices, word) {
		p.fail(n, "%.60q is not one of %s", word, strings.Join(choices, ", "))
	}
	return word
}

func (p *parser) scalar(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	if resolved(n).Kind != yaml.ScalarNode {
		p.fail(n, "expected a single value; a text that begins with { or [ needs quotes")
	}
	return strings.TrimSpace(resolved(n).Value)
}

// list returns the items of a sequence. Any other node counts as a list of one item.
func (p *parser) list(n *yaml.Node) []*yaml.Node {
	switch {
	case n == nil:
		return nil
	case resolved(n).Kind != yaml.SequenceNode:
		return []*yaml.Node{n}
	case len(resolved(n).Content) > maxList:
		p.fail(n, "a list has at most %d items", maxList)
		return nil
	}
	return resolved(n).Content
}

// fields returns the values of a mapping by key, without those that are null. Only the given keys
// are allowed.
func (p *parser) fields(n *yaml.Node, keys ...string) map[string]*yaml.Node {
	values := map[string]*yaml.Node{}
	p.pairs(n, func(key, value *yaml.Node) {
		name := p.choice(key, keys...)
		if value.Tag != "!!null" {
			values[name] = value
		}
	})
	return values
}

// pairs calls each for every key and value of a mapping, and refuses a key that comes twice.
func (p *parser) pairs(n *yaml.Node, each func(key, value *yaml.Node)) {
	if n == nil || p.err != nil {
		return
	}
	content := resolved(n).Content
	seen := map[string]bool{}
	if resolved(n).Kind != yaml.MappingNode || len(content) > 2*maxList {
		p.fail(n, "expected at most %d lines of the form KEY: VALUE", maxList)
		return
	}
	for i := 0; i+1 < len(content); i += 2 {
		key := strings.ToLower(p.scalar(content[i]))
		if seen[key] {
			p.fail(content[i], "%.60q is given twice", key)
		}
		seen[key] = true
		each(content[i], content[i+1])
	}
}

// resolved returns the node that an alias stands for, and any other node unchanged.
func resolved(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}
