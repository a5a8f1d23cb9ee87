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
	maxFileBytes = 256 << 10
	maxItems     = 200 // in one list or mapping
)

var (
	oidPattern = regexp.MustCompile(`^\.?([01]|iso)(\.(\d+|\*)){4,}$`)
	// placeholderPattern splits a text into the parts before, inside and after one pair of braces.
	placeholderPattern = regexp.MustCompile(`^([^{}]*)\{([^{}]*)\}([^{}]*)$`)
	metricNamePattern  = regexp.MustCompile(`^[a-z_][a-z0-9_]{0,99}$`)
)

// Parse parses the YAML file of a profile. Its errors name the faulty line where possible.
func Parse(name string, file []byte) (*Profile, error) {
	if len(file) > maxFileBytes {
		return nil, fmt.Errorf("a profile has at most %d KiB", maxFileBytes>>10)
	}

	// Decode the file, and then try to decode a second YAML document, which must be missing or
	// empty.
	var root, secondDocument yaml.Node
	decoder := yaml.NewDecoder(strings.NewReader(normalizeText(file)))
	err := decoder.Decode(&root)
	if errors.Is(err, io.EOF) {
		return nil, errors.New("the profile is empty")
	} else if err == nil {
		err = decoder.Decode(&secondDocument)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s, so the file is not valid YAML", kind.Text(strings.TrimPrefix(err.Error(), "yaml: ")))
	} else if err == nil && secondDocument.Content[0].Tag != "!!null" {
		return nil, fmt.Errorf("line %d: a file holds one profile", secondDocument.Line)
	}

	p := parser{Profile: &Profile{Name: name, Inventory: map[string]Text{}}}
	p.parseProfile(root.Content[0])
	if p.err != nil {
		return nil, p.err
	}
	return p.Profile, nil
}

// parser fills in a Profile from YAML nodes. It continues after an error, and keeps only the first
// error.
//
// A nil node stands for a key that is missing. The methods accept a nil node, except for those that
// need the node's line number for an error.
type parser struct {
	*Profile
	err error
}

// failAt records an error at the line of n, unless an error has been recorded already.
func (p *parser) failAt(n *yaml.Node, format string, args ...any) {
	if p.err == nil {
		p.err = fmt.Errorf("line %d: %s", n.Line, kind.Text(fmt.Sprintf(format, args...)))
	}
}

// parseProfile fills in p.Profile from n, the top node of the file.
func (p *parser) parseProfile(n *yaml.Node) {
	fields := p.parseFields(n, "description", "object-id", "sys-descr", "when", "class", "reader", "strict", "inventory", "metrics", "components", "states")
	p.Description = kind.Text(p.parseScalar(fields["description"]))
	p.Class = p.parseChoice(fields["class"], "switch", "router", "firewall", "access point", "printer", "ups", "pdu", "storage", "server", "vm", "sensor", "service", "other")
	p.Reader = p.parseChoice(fields["reader"], Readers()...)
	p.Strict = p.parseChoice(fields["strict"], "true", "false") == "true"
	p.SysDescr = p.parsePattern(fields["sys-descr"])

	// Parse the conditions that say which devices the profile fits.
	for _, id := range p.parseList(fields["object-id"]) {
		p.ObjectIDs = append(p.ObjectIDs, p.parseOID(id))
	}
	when := p.parseList(fields["when"])
	for _, item := range when {
		root, wildcard := strings.CutSuffix(p.parseScalar(item), ".*")
		p.When = append(p.When, p.normalizeOID(item, root))
		p.Wildcard = wildcard && len(when) == 1
		if wildcard && !p.Wildcard {
			p.failAt(item, "an OID that ends in * has to be the only one of when")
		}
	}

	// Parse the values that the profile reads, and collect their OIDs.
	var readOIDs []string
	inventoryKeys := []string{"model", "serial", "firmware", "vendor"}
	inventory := p.parseFields(fields["inventory"], inventoryKeys...)
	for _, field := range inventoryKeys {
		if value := inventory[field]; value != nil {
			p.Inventory[field] = p.parseText(value)
			readOIDs = append(readOIDs, p.Inventory[field].OID)
		}
	}

	for _, item := range p.parseList(fields["metrics"]) {
		m := p.parseMetric(item)
		p.Metrics = append(p.Metrics, m)
		readOIDs = append(readOIDs, m.OID)
	}
	for _, item := range p.parseList(fields["components"]) {
		c := p.parseComponent(item)
		p.Components = append(p.Components, c)
		readOIDs = append(readOIDs, c.OID)
	}
	for _, item := range p.parseList(fields["states"]) {
		s := p.parseState(item)
		p.States = append(p.States, s)
		readOIDs = append(readOIDs, s.OID)
	}

	if len(readOIDs) == 0 && p.Reader == "" && p.Class == "" {
		p.failAt(n, "the profile reads nothing; give it metrics, components or inventory")
	}

	// A profile that does not say which devices it fits is used for those that have one of its OIDs.
	if len(p.When)+len(p.ObjectIDs) == 0 && p.SysDescr == nil {
		p.When = slices.DeleteFunc(readOIDs, func(oid string) bool { return oid == "" })
		if len(p.When) == 0 {
			p.failAt(n, "say by when or object-id which devices the profile fits")
		}
	}
}

// parseEntry parses the keys that metrics, components and states have in common.
func (p *parser) parseEntry(n *yaml.Node, fields map[string]*yaml.Node) Entry {
	if fields["oid"] == nil {
		p.failAt(n, "oid is missing")
	}
	e := Entry{OID: p.parseOID(fields["oid"]), Name: p.parseText(fields["name"]), Match: p.parsePattern(fields["match"]), Where: p.parseText(fields["where"])}
	if fields["where"] != nil && e.Where.OID == "" {
		p.failAt(fields["where"], "where takes an OID, or {oid: OID, match: REGEXP}")
	}
	return e
}

func (p *parser) parseMetric(n *yaml.Node) Metric {
	fields := p.parseFields(n, "metric", "oid", "name", "match", "where", "scale", "map")
	m := Metric{Entry: p.parseEntry(n, fields), Metric: series.SensorValue, Scale: 1}
	if fields["metric"] != nil {
		m.Metric = p.parseScalar(fields["metric"])
	}

	description, isBuiltIn := LookupMetric(m.Metric)
	m.Label = description.Label
	switch {
	case !metricNamePattern.MatchString(m.Metric):
		p.failAt(fields["metric"], "%.60q is not a metric's name, which has small letters, digits and underscores", m.Metric)
	case !isBuiltIn && strings.HasPrefix(m.Metric, "warren_"):
		p.failAt(fields["metric"], "%s is not a metric that a profile can give; choose a name that does not begin with warren_", m.Metric)
	case !isBuiltIn && (fields["name"] != nil || !strings.HasSuffix(m.OID, ".0")):
		// A user's metric that has a name or reads a column gets one series for each value.
		m.Label = "name"
	case m.Metric == series.SensorValue && fields["name"] == nil:
		p.failAt(n, "give the value a name, or a metric")
	case m.Label == "" && fields["name"] != nil:
		p.failAt(fields["name"], "%s has one series for a device, so it takes no name", m.Metric)
	}

	if fields["scale"] != nil {
		m.Scale = p.parseNumber(fields["scale"])
	}
	if fields["map"] != nil {
		m.Map = map[string]float64{}
		p.forEachPair(fields["map"], func(key, value *yaml.Node) { m.Map[strings.ToLower(p.parseScalar(key))] = p.parseNumber(value) })
	}
	return m
}

// LookupMetric returns the description of a built-in metric, and reports whether a profile may give
// that metric. A profile may not give the metrics that are produced by the poller itself, by the
// controllers or by the code that reads ports.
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

func (p *parser) parseComponent(n *yaml.Node) Component {
	fields := p.parseFields(n, "kind", "oid", "name", "match", "where", "map", "detail", "model", "serial")
	if fields["kind"] == nil {
		p.failAt(n, "kind is missing")
	}

	c := Component{
		Entry: p.parseEntry(n, fields), Map: map[string]string{}, Detail: p.parseText(fields["detail"]), Model: p.parseText(fields["model"]), Serial: p.parseText(fields["serial"]),
		Kind: p.parseChoice(fields["kind"], "disk", "array", "fan", "power supply", "battery", "temperature", "memory", "processor", "system"),
	}
	p.forEachPair(fields["map"], func(key, value *yaml.Node) {
		c.Map[strings.ToLower(p.parseScalar(key))] = p.parseChoice(value, "ok", "warning", "failed", "absent", "unknown")
	})
	return c
}

func (p *parser) parseState(n *yaml.Node) State {
	fields := p.parseFields(n, "oid", "name", "match", "where", "healthy", "warning", "critical")
	if fields["name"] == nil || fields["healthy"] == nil {
		p.failAt(n, "give the state a name, and list its values that are healthy")
	}

	s := State{Entry: p.parseEntry(n, fields), Problems: map[string]Problem{}}
	addValue := func(value *yaml.Node, problem Problem) {
		text := strings.ToLower(p.parseScalar(value))
		if _, listed := s.Problems[text]; listed {
			p.failAt(value, "%.60q is given twice", text)
		}
		s.Problems[text] = problem
	}

	for _, value := range p.parseList(fields["healthy"]) {
		addValue(value, Problem{})
	}
	p.forEachPair(fields["warning"], func(value, text *yaml.Node) { addValue(value, Problem{kind.Warning, p.parseScalar(text)}) })
	p.forEachPair(fields["critical"], func(value, text *yaml.Node) { addValue(value, Problem{kind.Critical, p.parseScalar(text)}) })
	return s
}

// parseText parses a Text. In YAML, a Text is an OID, a string with at most one {OID} or {index} in
// it, or a mapping of the form {oid: OID, match: PATTERN}.
func (p *parser) parseText(n *yaml.Node) Text {
	if n != nil && resolveAlias(n).Kind == yaml.MappingNode {
		e := p.parseEntry(n, p.parseFields(n, "oid", "match"))
		return Text{OID: e.OID, Match: e.Match}
	}

	literal := p.parseScalar(n)
	switch parts := placeholderPattern.FindStringSubmatch(literal); {
	case oidPattern.MatchString(literal):
		return Text{OID: p.parseOID(n)}
	case parts != nil && parts[2] == "index":
		return Text{Before: parts[1], Index: true, After: parts[3]}
	case parts != nil:
		return Text{Before: parts[1], OID: p.normalizeOID(n, parts[2]), After: parts[3]}
	case strings.ContainsAny(literal, "{}"):
		p.failAt(n, "a text can hold one {OID} or {index}")
	case strings.Contains(literal, "::"):
		p.parseOID(n) // a symbolic name such as IF-MIB::ifName; parseOID records the error
	}
	return Text{Before: literal}
}

func (p *parser) parseOID(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	return p.normalizeOID(n, p.parseScalar(n))
}

// normalizeOID validates an OID, and returns it in the form that agents' replies use: numeric, with
// a leading dot. n is the node that an error points to.
func (p *parser) normalizeOID(n *yaml.Node, text string) string {
	parts := strings.Split(strings.Trim(text, ". "), ".")
	if parts[0] == "iso" { // as snmpwalk prints it without MIBs
		parts[0] = "1"
	}

	// An OID begins with 1 and a single digit, and has 3 to 128 parts. Each part is a number, or *
	// in a profile with a wildcard.
	valid := len(parts) >= 3 && len(parts) <= 128 && parts[0] == "1" && len(parts[1]) == 1 && parts[1] != "*"
	for i, part := range parts {
		if number, err := strconv.ParseUint(part, 10, 32); err == nil {
			parts[i] = strconv.FormatUint(number, 10)
		} else if part != "*" {
			valid = false
		} else if !p.Wildcard {
			p.failAt(n, "* stands for the number after the OID of when, which has to end in .*")
		}
	}
	if !valid {
		p.failAt(n, "%.60q is not an OID in numbers, such as 1.3.6.1.2.1.1.5.0; snmptranslate -On gives them for a name", text)
	}

	return "." + strings.Join(parts, ".")
}

func (p *parser) parsePattern(n *yaml.Node) *regexp.Regexp {
	if n == nil {
		return nil
	}
	pattern, err := regexp.Compile(p.parseScalar(n))
	if err != nil {
		p.failAt(n, "%v", err)
	}
	return pattern
}

func (p *parser) parseNumber(n *yaml.Node) float64 {
	number, err := strconv.ParseFloat(p.parseScalar(n), 64)
	if err != nil || math.IsNaN(number) || math.IsInf(number, 0) {
		p.failAt(n, "%.60q is not a number, such as 0.1", p.parseScalar(n))
	}
	return number
}

// parseChoice returns a scalar in lower case, and records an error unless the result is one of
// choices.
func (p *parser) parseChoice(n *yaml.Node, choices ...string) string {
	word := strings.ToLower(p.parseScalar(n))
	if n != nil && !slices.Contains(choices, word) {
		p.failAt(n, "%.60q is not one of %s", word, strings.Join(choices, ", "))
	}
	return word
}

func (p *parser) parseScalar(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	if resolveAlias(n).Kind != yaml.ScalarNode {
		p.failAt(n, "expected a single value; a text that begins with { or [ needs quotes")
	}
	return strings.TrimSpace(resolveAlias(n).Value)
}

// parseList returns the items of a sequence. Any other node counts as a list of one item.
func (p *parser) parseList(n *yaml.Node) []*yaml.Node {
	switch {
	case n == nil:
		return nil
	case resolveAlias(n).Kind != yaml.SequenceNode:
		return []*yaml.Node{n}
	case len(resolveAlias(n).Content) > maxItems:
		p.failAt(n, "a list has at most %d items", maxItems)
		return nil
	}
	return resolveAlias(n).Content
}

// parseFields returns the values of a mapping by key, and leaves out the values that are null. It
// records an error for a key that is not one of allowedKeys.
func (p *parser) parseFields(n *yaml.Node, allowedKeys ...string) map[string]*yaml.Node {
	values := map[string]*yaml.Node{}
	p.forEachPair(n, func(key, value *yaml.Node) {
		name := p.parseChoice(key, allowedKeys...)
		if value.Tag != "!!null" {
			values[name] = value
		}
	})
	return values
}

// forEachPair calls visit with every key and value of a mapping, and records an error for a
// duplicate key.
func (p *parser) forEachPair(n *yaml.Node, visit func(key, value *yaml.Node)) {
	if n == nil || p.err != nil {
		return
	}

	content := resolveAlias(n).Content
	seen := map[string]bool{}
	if resolveAlias(n).Kind != yaml.MappingNode || len(content) > 2*maxItems {
		p.failAt(n, "expected at most %d lines of the form KEY: VALUE", maxItems)
		return
	}

	for i := 0; i+1 < len(content); i += 2 {
		key := strings.ToLower(p.parseScalar(content[i]))
		if seen[key] {
			p.failAt(content[i], "%.60q is given twice", key)
		}
		seen[key] = true
		visit(content[i], content[i+1])
	}
}

// resolveAlias returns the node that an alias stands for. It returns any other node unchanged.
func resolveAlias(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}
