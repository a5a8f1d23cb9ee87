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
	// maxDescribedRules is the largest number of rules whose texts are saved. For a larger ruleset
	// no difference is shown.
	maxDescribedRules = 2000
	// maxDifferenceLines bounds the rules that one difference shows.
	maxDifferenceLines = 40
	// handleMark precedes the number by which nft names a rule within its table.
	handleMark = "# handle "
	// lastDigestKey is the key under which compareRules saves the digest for its next call.
	lastDigestKey = "last"
)

// compareRules sets f.Drift to the difference between the accepted and the current rules. It
// returns the values to save for its next call, and the change since the last reading. previous and
// saved map the digests of the current and the accepted rules to their texts.
func compareRules(f *fleetv1.Firewall, previous map[string]string, describe func() []string) (saved map[string]string, change []string) {
	saved = map[string]string{lastDigestKey: f.GetDigest()}
	for _, digest := range []string{f.GetDigest(), f.GetAcceptedDigest()} {
		if text, known := previous[digest]; known {
			saved[digest] = text
		}
	}

	if _, known := saved[f.GetDigest()]; !known && describe != nil && f.GetRules() <= maxDescribedRules {
		if rules := describe(); rules != nil {
			var text strings.Builder
			for _, rule := range rules {
				text.WriteString(sanitiseText(rule) + "\n")
			}
			saved[f.GetDigest()] = text.String()
		}
	}

	current, isDescribed := saved[f.GetDigest()]
	if accepted, known := saved[f.GetAcceptedDigest()]; known && isDescribed {
		f.Drift = diffRules(accepted, current)
	}
	if before, known := previous[previous[lastDigestKey]]; known && isDescribed {
		change = diffRules(before, current)
	}
	return saved, change
}

// diffRules compares two texts with one rule per line, and returns lines that begin with "- " or "+
// ". If only the order differs, it shows the stretch of rules that has moved. If the result is cut,
// its last line counts the omitted rules.
func diffRules(before, after string) (difference []string) {
	old := slices.Collect(strings.Lines(before))
	current := slices.Collect(strings.Lines(after))

	// Drop the lines that both texts begin and end with.
	for len(old) > 0 && len(current) > 0 && old[0] == current[0] {
		old = old[1:]
		current = current[1:]
	}
	for len(old) > 0 && len(current) > 0 && old[len(old)-1] == current[len(current)-1] {
		old = old[:len(old)-1]
		current = current[:len(current)-1]
	}

	removed := subtractLines(old, current)
	added := subtractLines(current, old)
	if len(removed)+len(added) == 0 {
		removed = old
		added = current
	}

	// The added rules get at least half of the lines, because they are what opens a port.
	shownRemoved := min(len(removed), max(maxDifferenceLines/2, maxDifferenceLines-len(added)))
	for _, rule := range removed[:shownRemoved] {
		difference = append(difference, sanitiseText("- "+rule))
	}
	for _, rule := range added[:min(len(added), maxDifferenceLines-shownRemoved)] {
		difference = append(difference, sanitiseText("+ "+rule))
	}
	if omitted := len(removed) + len(added) - len(difference); omitted > 0 {
		difference = append(difference, fmt.Sprint("… ", omitted))
	}
	return difference
}

// subtractLines returns all without the lines in others. Each line of others removes one
// occurrence.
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

// describeRules returns a line "CHAIN: RULE" for each rule that summariseOwn counts. The result is
// never nil. nftTexts may have more readable texts for nftables rules; its keys have the form
// "CHAIN # handle N".
func (s ruleset) describeRules(nftTexts map[string]string) []string {
	rules := []string{}
	s.summariseChains(func(name string, c *chain) (ruleSummary, bool) {
		own, isCounted := selectOwnRules(name, c)
		for _, line := range c.ownLines {
			if isCounted && line.text != "" {
				rules = append(rules, name+": "+cmp.Or(nftTexts[fmt.Sprint(name, " ", handleMark, line.handle)], line.text))
			}
		}
		return own, isCounted
	})
	return rules
}

// describeNft is like describeRules, with the rules in the syntax that people write. nft's JSON
// lacks that syntax, so it runs nft again. It returns nil if that fails.
func (m machine) describeNft(ctx context.Context, s ruleset) []string {
	texts := map[string]string{}
	var table, chain string
	err := m.runProgram(ctx, lineParser(func(line []byte) {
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
		case !isForeignChain(chain):
			texts[chain+" "+string(line[i:])] = text
		}
	}), "nft", "--handle", "--stateless", "--terse", "list", "ruleset")
	if err != nil {
		return nil
	}
	return s.describeRules(texts)
}
