package inventory

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

const (
	// maxDescribedRules bounds the rules whose texts are kept. More have no difference.
	maxDescribedRules = 2000
	// maxDifference bounds the lines of a difference.
	maxDifference = 40
	// handleMark precedes the number by which nft names a rule within its table.
	handleMark = "# handle "
	// lastDigest is the key under which compareRules keeps the digest of its last call.
	lastDigest = "last"
)

// compareRules sets the firewall's drift, and returns the change since the last reading. last
// and kept have the texts of the present and the accepted rules by their digests.
func compareRules(f *fleetv1.Firewall, last map[string]string, describe func() []string) (kept map[string]string, change []string) {
	kept = map[string]string{lastDigest: f.GetDigest()}
	for _, digest := range []string{f.GetDigest(), f.GetAcceptedDigest()} {
		if text, known := last[digest]; known {
			kept[digest] = text
		}
	}

	if _, known := kept[f.GetDigest()]; !known && describe != nil && f.GetRules() <= maxDescribedRules {
		if rules := describe(); rules != nil {
			var text strings.Builder
			for _, rule := range rules {
				text.WriteString(tidyText(rule) + "\n")
			}
			kept[f.GetDigest()] = text.String()
		}
	}

	present, isDescribed := kept[f.GetDigest()]
	if accepted, known := kept[f.GetAcceptedDigest()]; known && isDescribed {
		f.Drift = differenceOf(accepted, present)
	}
	if before, known := last[last[lastDigest]]; known && isDescribed {
		change = differenceOf(before, present)
	}
	return kept, change
}

// differenceOf compares two texts with a rule in each line. If only their order differs, it shows
// the stretch that has moved.
func differenceOf(before, after string) (difference []string) {
	old := slices.Collect(strings.Lines(before))
	present := slices.Collect(strings.Lines(after))
	for len(old) > 0 && len(present) > 0 && old[0] == present[0] {
		old = old[1:]
		present = present[1:]
	}
	for len(old) > 0 && len(present) > 0 && old[len(old)-1] == present[len(present)-1] {
		old = old[:len(old)-1]
		present = present[:len(present)-1]
	}

	removed := subtractLines(old, present)
	added := subtractLines(present, old)
	if len(removed)+len(added) == 0 {
		removed = old
		added = present
	}

	// The added rules get at least half of the lines, because they are what opens a port.
	shownRemoved := min(len(removed), max(maxDifference/2, maxDifference-len(added)))
	for _, rule := range removed[:shownRemoved] {
		difference = append(difference, tidyText("- "+rule))
	}
	for _, rule := range added[:min(len(added), maxDifference-shownRemoved)] {
		difference = append(difference, tidyText("+ "+rule))
	}
	if rest := len(removed) + len(added) - len(difference); rest > 0 {
		difference = append(difference, fmt.Sprint("… ", rest))
	}
	return difference
}

// subtractLines leaves out a line of all as often as others has it.
func subtractLines(all, others []string) (rest []string) {
	count := map[string]int{}
	for _, line := range others {
		count[line]++
	}
	for _, line := range all {
		count[line]--
		if count[line] < 0 {
			rest = append(rest, line)
		}
	}
	return rest
}

// describe lists the rules that judge counts, each after its chain, and is never nil. texts has
// better texts for the rules of nftables, by chain and handle.
func (s ruleset) describe(texts map[string]string) []string {
	rules := []string{}
	s.walk(func(name string, c *chain) (tally, bool) {
		own, counts := ownRules(name, c)
		for _, line := range c.lines {
			if counts && line.text != "" {
				rules = append(rules, name+": "+cmp.Or(texts[fmt.Sprint(name, " ", handleMark, line.handle)], line.text))
			}
		}
		return own, counts
	})
	return rules
}

// describeNft asks nft for the rules as people write them, which its JSON does not tell. It is nil
// if that fails.
func (m machine) describeNft(ctx context.Context, s ruleset) []string {
	texts := map[string]string{}
	var table, chain string
	err := m.run(ctx, lines(func(line []byte) {
		i := strings.LastIndex(string(line), handleMark)
		if i < 0 {
			return
		}

		text := strings.TrimSpace(string(line[:i]))
		name := strings.TrimSuffix(text, " {")
		switch {
		case strings.HasPrefix(text, "table "):
			table = strings.TrimPrefix(name, "table ")
		case strings.HasPrefix(text, "chain "):
			chain = table + " " + strings.TrimPrefix(name, "chain ")
		case !foreignChain(chain):
			texts[chain+" "+string(line[i:])] = text
		}
	}), "nft", "--handle", "--stateless", "--terse", "list", "ruleset")
	if err != nil {
		return nil
	}
	return s.describe(texts)
}
