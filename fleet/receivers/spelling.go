package receivers

import (
	"regexp"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

var (
	typedDash = regexp.MustCompile(`[\s\p{Zs}]*[\x{2010}-\x{2015}\x{2212}][\s\p{Zs}]*`)
	typedUnit = regexp.MustCompile(`(h)(?:ours?|rs?)|(m)in(?:ute)?s?|(s)ec(?:ond)?s?`)
)

// Respell rewrites values as people type them, such as "15 min", in the form that controllers of
// every version read. Lines keep their numbers.
func (f *File) Respell() {
	if f.isBloated() {
		return
	}

	for _, receiver := range list(get(f.root, Receivers)) {
		respellSwitch(get(receiver, "desk"))
		respellSwitch(get(receiver, "tickets"))
	}
	respellDuration(get(get(f.root, "heartbeat"), "every"))

	for _, route := range list(get(f.root, Routes)) {
		respellDuration(get(route, "after"))
		for _, key := range []string{"to", "severity", "days"} {
			splitAtCommas(get(route, key))
		}
		for _, span := range append(list(get(route, "days")), list(get(route, "hours"))...) {
			span.Value = typedDash.ReplaceAllString(span.Value, "-")
		}
	}
}

func respellSwitch(n *yaml.Node) {
	if n != nil && (strings.EqualFold(n.Value, "true") || strings.EqualFold(n.Value, "yes")) {
		n.Value = "true"
	}
}

func respellDuration(n *yaml.Node) {
	if n == nil {
		return
	}

	joined := strings.Join(strings.Fields(strings.ToLower(n.Value)), "")
	short := typedUnit.ReplaceAllString(joined, "$1$2$3")
	if _, err := time.ParseDuration(short); err == nil {
		n.Value = short
	}
}

// splitAtCommas makes a list of a value such as "warning, critical".
func splitAtCommas(n *yaml.Node) {
	if n == nil || n.Kind != yaml.ScalarNode || !strings.Contains(n.Value, ",") {
		return
	}

	for word := range strings.SplitSeq(n.Value, ",") {
		if word = strings.TrimSpace(word); word != "" {
			item := scalar(word)
			item.Line = n.Line
			n.Content = append(n.Content, item)
		}
	}
	n.Kind = yaml.SequenceNode
	n.Style = yaml.FlowStyle
	n.Tag = ""
	n.Value = ""
}
