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

	"warren/fleet/poller/kind"
	"warren/fleet/series"
)

// The limits of a profile.
const (
	maxFile = 256 << 10
	maxList = 200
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
	decoder := yaml.NewDecoder(strings.NewReader(plain(file)))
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

// parser goes on after an error, and keeps the first.
type parser struct {
	*Profile
	err error
}

func (p *parser) fail(n *yaml.Node, format string, args ...any) {
	if p.err == nil {
		p.err = fmt.Errorf("line %d: %s", n.Line, kind.Text(fmt.Sprintf(format, args...)))
	}
}

func (p *parser) profile(n *yaml.Node) {
	f := p.fields(n, "description", "object-id", "sys-descr", "when", "class", "reader", "strict", "inventory", "metrics", "components", "states")
	p.Description = kind.Text(p.scalar(f["description"]))
	p.Class = p.choice(f["class"], "switch", "router", "firewall", "access point", "printer", "ups", "pdu", "storage", "server", "vm", "sensor", "service", "other")
	p.Reader = p.choice(f["reader"], Readers()...)
	p.Strict = p.choice(f["strict"], "true", "false") == "true"
	p.SysDescr = p.pattern(f["sys-descr"])
	for _, id := range p.list(f["object-id"]) {
		p.ObjectIDs = append(p.ObjectIDs, p.oid(id))
	}
	when := p.list(f["when"])
	for _, item := range when {
		root, wild := strings.CutSuffix(p.scalar(item), ".*")
		p.When = append(p.When, p.numbers(item, root))
		p.Wildcard = wild && len(when) == 1
		if wild && !p.Wildcard {
			p.fail(item, "an OID that ends in * has to be the only one of when")
		}
	}
	var read []string
	fields := []string{"model", "serial", "firmware", "vendor"}
	inventory := p.fields(f["inventory"], fields...)
	for _, field := range fields {
		if value := inventory[field]; value != nil {
			p.Inventory[field] = p.text(value)
			read = append(read, p.Inventory[field].OID)
		}
	}
	for _, item := range p.list(f["metrics"]) {
		m := p.metric(item)
		p.Metrics = append(p.Metrics, m)
		read = append(read, m.OID)
	}
	for _, item := range p.list(f["components"]) {
		c := p.component(item)
		p.Components = append(p.Components, c)
		read = append(read, c.OID)
	}
	for _, item := range p.list(f["states"]) {
		s := p.state(item)
		p.States = append(p.States, s)
		read = append(read, s.OID)
	}
	if len(read) == 0 && p.Reader == "" && p.Class == "" {
		p.fail(n, "the profile reads nothing; give it metrics, components or inventory")
	}
	if len(p.When)+len(p.ObjectIDs) == 0 && p.SysDescr == nil {
		if p.When = slices.DeleteFunc(read, func(oid string) bool { return oid == "" }); len(p.When) == 0 {
			p.fail(n, "say by when or object-id which devices the profile fits")
		}
	}
}

func (p *parser) entry(n *yaml.Node, f map[string]*yaml.Node) Entry {
	if f["oid"] == nil {
		p.fail(n, "oid is missing")
	}
	e := Entry{OID: p.oid(f["oid"]), Name: p.text(f["name"]), Match: p.pattern(f["match"]), Where: p.text(f["where"])}
	if f["where"] != nil && e.Where.OID == "" {
		p.fail(f["where"], "where takes an OID, or {oid: OID, match: REGEXP}")
	}
	return e
}

func (p *parser) metric(n *yaml.Node) Metric {
	f := p.fields(n, "metric", "oid", "name", "match", "where", "scale", "map")
	m := Metric{Entry: p.entry(n, f), Metric: series.SensorValue, Scale: 1}
	if f["metric"] != nil {
		m.Metric = p.scalar(f["metric"])
	}
	known, builtIn := Known(m.Metric)
	switch m.Label = known.Label; {
	case !metricName.MatchString(m.Metric):
		p.fail(f["metric"], "%.60q is not a metric's name, which has small letters, digits and underscores", m.Metric)
	case !builtIn && strings.HasPrefix(m.Metric, "warren_"):
		p.fail(f["metric"], "%s is not a metric that a profile can give; choose a name that does not begin with warren_", m.Metric)
	case !builtIn && (f["name"] != nil || !strings.HasSuffix(m.OID, ".0")):
		m.Label = "name"
	case m.Metric == series.SensorValue && f["name"] == nil:
		p.fail(n, "give the value a name, or a metric")
	case m.Label == "" && f["name"] != nil:
		p.fail(f["name"], "%s has one series for a device, so it takes no name", m.Metric)
	}
	if f["scale"] != nil {
		m.Scale = p.number(f["scale"])
	}
	if f["map"] != nil {
		m.Map = map[string]float64{}
		p.pairs(f["map"], func(key, value *yaml.Node) { m.Map[strings.ToLower(p.scalar(key))] = p.number(value) })
	}
	return m
}

// Known describes a metric of warren that a profile may give. Those that the poller, the
// controllers or the readers of ports make are not among them.
func Known(name string) (series.Metric, bool) {
	own := []string{series.AgentlessUp, series.Up, series.ClockOffset, series.Omitted, series.SectionUnreadable, series.Messages}
	if slices.Contains(own, name) || strings.HasPrefix(name, "warren_interface_") || strings.HasPrefix(name, "warren_probe_") {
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
	f := p.fields(n, "kind", "oid", "name", "match", "where", "map", "detail", "model", "serial")
	if f["kind"] == nil {
		p.fail(n, "kind is missing")
	}
	c := Component{
		Entry: p.entry(n, f), Map: map[string]string{}, Detail: p.text(f["detail"]), Model: p.text(f["model"]), Serial: p.text(f["serial"]),
		Kind: p.choice(f["kind"], "disk", "array", "fan", "power supply", "battery", "temperature", "memory", "processor", "system"),
	}
	p.pairs(f["map"], func(key, value *yaml.Node) {
		c.Map[strings.ToLower(p.scalar(key))] = p.choice(value, "ok", "warning", "failed", "absent", "unknown")
	})
	return c
}

func (p *parser) state(n *yaml.Node) State {
	f := p.fields(n, "oid", "name", "match", "where", "healthy", "warning", "critical")
	if f["name"] == nil || f["healthy"] == nil {
		p.fail(n, "give the state a name, and list its values that are healthy")
	}
	s := State{Entry: p.entry(n, f), Problems: map[string]Problem{}}
	add := func(value *yaml.Node, problem Problem) {
		text := strings.ToLower(p.scalar(value))
		if _, listed := s.Problems[text]; listed {
			p.fail(value, "%.60q is given twice", text)
		}
		s.Problems[text] = problem
	}
	for _, value := range p.list(f["healthy"]) {
		add(value, Problem{})
	}
	p.pairs(f["warning"], func(value, text *yaml.Node) { add(value, Problem{kind.Warning, p.scalar(text)}) })
	p.pairs(f["critical"], func(value, text *yaml.Node) { add(value, Problem{kind.Critical, p.scalar(text)}) })
	return s
}

// text reads an OID, words with at most one {OID} or {index}, or {oid: OID, match: PATTERN}.
func (p *parser) text(n *yaml.Node) Text {
	if n != nil && resolved(n).Kind == yaml.MappingNode {
		e := p.entry(n, p.fields(n, "oid", "match"))
		return Text{OID: e.OID, Match: e.Match}
	}
	words := p.scalar(n)
	switch parts := placeholder.FindStringSubmatch(words); {
	case looksLikeOID.MatchString(words):
		return Text{OID: p.oid(n)}
	case parts != nil && parts[2] == "index":
		return Text{Before: parts[1], Index: true, After: parts[3]}
	case parts != nil:
		return Text{Before: parts[1], OID: p.numbers(n, parts[2]), After: parts[3]}
	case strings.ContainsAny(words, "{}"):
		p.fail(n, "a text can hold one {OID} or {index}")
	case strings.Contains(words, "::"):
		p.oid(n)
	}
	return Text{Before: words}
}

func (p *parser) oid(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	return p.numbers(n, p.scalar(n))
}

// numbers writes an OID as agents' replies have it.
func (p *parser) numbers(n *yaml.Node, text string) string {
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

// list also takes a single item.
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

// fields gives the values of a mapping that has no other keys than these.
func (p *parser) fields(n *yaml.Node, keys ...string) map[string]*yaml.Node {
	out := map[string]*yaml.Node{}
	p.pairs(n, func(key, value *yaml.Node) {
		name := p.choice(key, keys...)
		if value.Tag != "!!null" {
			out[name] = value
		}
	})
	return out
}

func (p *parser) pairs(n *yaml.Node, each func(key, value *yaml.Node)) {
	if n == nil || p.err != nil {
		return
	}
	content, seen := resolved(n).Content, map[string]bool{}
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

func resolved(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}
