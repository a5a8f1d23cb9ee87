package receivers

import (
	"regexp"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

var (
	// typedDash matches a typographic dash with the spaces around it.
	typedDash = regexp.MustCompile(`[\s\p{Zs}]*[\x{2010}-\x{2015}\x{2212}][\s\p{Zs}]*`)
	// typedUnit matches a unit such as "hours" or "min", and captures its first letter.
	typedUnit = regexp.MustCompile(`(h)(?:ours?|rs?)|(m)in(?:ute)?s?|(s)ec(?:ond)?s?`)
)

// NormaliseValues rewrites values that people type loosely, such as "15 min", in the form that
// controllers of every version can read. The values keep their line numbers.
func (f *File) NormaliseValues() {
	if f.isBloated() {
		return
	}

	for _, receiver := range listItems(nodeAt(f.root, Receivers)) {
		normaliseBool(nodeAt(receiver, "desk"))
		normaliseBool(nodeAt(receiver, "tickets"))
	}
	normaliseDuration(nodeAt(nodeAt(f.root, "heartbeat"), "every"))

	for _, route := range listItems(nodeAt(f.root, Routes)) {
		normaliseDuration(nodeAt(route, "after"))
		for _, key := range []string{"to", "severity", "days"} {
			splitAtCommas(nodeAt(route, key))
		}
		for _, span := range append(listItems(nodeAt(route, "days")), listItems(nodeAt(route, "hours"))...) {
			span.Value = typedDash.ReplaceAllString(span.Value, "-")
		}
	}
}

func normaliseBool(n *yaml.Node) {
	if n != nil && (strings.EqualFold(n.Value, "true") || strings.EqualFold(n.Value, "yes")) {
		n.Value = "true"
	}
}

func normaliseDuration(n *yaml.Node) {
	if n == nil {
		return
	}

	joined := strings.Join(strings.Fields(strings.ToLower(n.Value)), "")
	short := typedUnit.ReplaceAllString(joined, "$1$2$3")
	if _, err := time.ParseDuration(short); err == nil {
		n.Value = short
	}
}

// splitAtCommas turns a value such as "warning, critical" into a list.
func splitAtCommas(n *yaml.Node) {
	if n == nil || n.Kind != yaml.ScalarNode || !strings.Contains(n.Value, ",") {
		return
	}

	for word := range strings.SplitSeq(n.Value, ",") {
		if word = strings.TrimSpace(word); word != "" {
			item := newScalar(word)
			item.Line = n.Line
			n.Content = append(n.Content, item)
		}
	}

	n.Kind = yaml.SequenceNode
	n.Style = yaml.FlowStyle
	n.Tag = ""
	n.Value = ""
}
