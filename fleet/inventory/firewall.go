package inventory

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/inventory/internal/netfilter"
	"warren/fleet/posture"
	"warren/fleet/series"
)

// AcceptedFirewallFile holds the digest of the firewall rules that an admin has accepted.
const AcceptedFirewallFile = "/etc/warren/firewall.accepted"

const (
	// uplinksKey is a key in the firewall reading's SavedValues, and verdictChangedKey is a key in
	// its SavedTimes.
	uplinksKey        = "uplinks"
	verdictChangedKey = "rejudged"
	// firewallOffMemory is one day longer than the alert rule FirewallOff remembers that a firewall
	// was enabled.
	firewallOffMemory = 29 * day
)

// readFirewall summarises the firewall's rules, and finds out whether they refuse connections from
// unknown hosts.
//
// The summary comes from nft. If nft shows no rule that drops packets, iptables is asked too,
// because nft cannot see legacy tables, nor everything that iptables puts into nftables.
func (m machine) readFirewall(ctx context.Context, req readRequest) (reading, error) {
	nft := newRuleListing()
	err := m.runProgram(ctx, nft.parseNft, "nft", "--json", "--stateless", "--terse", "list", "ruleset")
	if err != nil && causeOf(err) != causeUnsupported {
		return reading{}, err
	}

	f := nft.summariseOwn("nftables")
	legacyDigests := []string{nft.legacyDigest()}
	describe := func() []string { return m.describeNft(ctx, nft.ruleset) }

	var iptables *ruleListing
	if !f.Enabled {
		iptables = newRuleListing()
		// Use the summary from iptables if it drops packets, or if nft is missing. Here err is
		// still nft's error, and can only mean that nft is missing. One of the two programs is
		// enough.
		switch iptablesErr := m.runProgram(ctx, iptables.parseIptables, "iptables-save"); {
		case iptablesErr == nil:
			legacyDigests = append(legacyDigests, iptables.legacyDigest())
			if fromIptables := iptables.summariseOwn("iptables"); fromIptables.Enabled || err != nil {
				f = fromIptables
				describe = func() []string { return iptables.describeRules(nil) }
			}
		case causeOf(iptablesErr) != causeUnsupported:
			return reading{}, iptablesErr
		case err != nil:
			return reading{}, unsupportedErrorf("neither nft nor iptables is installed")
		}
	}

	// So far, f.Enabled means only that some packets are dropped. From here on it means that
	// connections to unused ports are refused.
	uplinks, encodedUplinks := m.uplinksToCheck(req.last.SavedValues[uplinksKey])
	openFamily, err := m.findOpenFamily(ctx, uplinks, nft, iptables)
	if err != nil {
		return reading{}, err
	}
	f.OpenOver = ifElse(f.Enabled, openFamily, "")
	f.Enabled = openFamily == ""

	// If these very rules were accepted under a digest from an older version of warren, keep that
	// digest.
	accepted := cmp.Or(m.acceptedFirewall(), req.last.Part.GetFirewall().GetAcceptedDigest())
	if slices.Contains(legacyDigests, accepted) {
		f.Digest = accepted
	}
	r := firewallReading(f, accepted, req, describe)
	r.SavedValues[uplinksKey] = encodedUplinks
	return r, nil
}

// firewallReading completes f and returns its reading. accepted is the digest that an admin has
// accepted, or "". describe returns the texts of the current rules, and is called only if they are
// not saved yet. It is nil for a firewall that does not show its rules.
func firewallReading(f *fleetv1.Firewall, accepted string, req readRequest, describe func() []string) reading {
	// If no rules were ever accepted, the first rules that filter packets count as accepted.
	f.AcceptedDigest = cmp.Or(accepted, req.last.Part.GetFirewall().GetAcceptedDigest(), ifElse(posture.FiltersPackets(f), f.Digest, ""))
	savedTexts, change := compareRules(f, req.last.SavedValues, describe)
	rules := singleFact("firewall_rules", f.Digest)
	rules.difference = change

	// If only warren's verdict has changed, and not the rules, report neither the event nor the
	// gauge for a while.
	savedTimes := trackVerdictChange(f, req)
	isPaused := req.now.Sub(savedTimes[verdictChangedKey]).Abs() < firewallOffMemory
	state := singleFact("firewall", ifElse(f.Enabled, "on", "off"))
	state.suppressEvent = map[string]bool{"": isPaused}

	r := newReading(&fleetv1.Inventory{Firewall: f}, state, rules)
	r.SavedValues = savedTexts
	r.SavedTimes = savedTimes
	if !isPaused {
		r.Gauges = []gauge{boolGauge(series.FirewallEnabled, "", f.Enabled)}
	}
	return r
}

// trackVerdictChange returns the reading's SavedTimes. Under verdictChangedKey it records when
// unchanged rules stopped counting as an enabled firewall, or the zero time.
//
// That can happen for two reasons. Older versions of warren took any rule that drops a packet for a
// firewall, and IPv6 is checked only once the machine has an IPv6 address. Nobody has switched
// anything off in these cases, so the alert FirewallOff should not fire. The gauge therefore pauses
// for firewallOffMemory, or until the firewall is closed, opened further or removed.
func trackVerdictChange(f *fleetv1.Firewall, req readRequest) map[string]time.Time {
	last := req.last.Part.GetFirewall()
	// Readings by older versions of warren lack this key.
	_, hasSavedTime := req.last.SavedTimes[verdictChangedKey]
	isIPv6New := f.GetOpenOver() == "IPv6" && !hasIPv6Uplink(req.last.SavedValues[uplinksKey])
	hasOpenedIPv4 := f.GetOpenOver() == "IPv4" && last.GetOpenOver() == "IPv6"

	var changedAt time.Time
	// The pause ends if the firewall refuses connections again, has no blocking rules at all, or
	// has newly opened IPv4. It begins if rules that counted as enabled are unchanged, and one of
	// the two reasons above applies. Otherwise it stays as it was.
	switch {
	case f.GetOpenOver() == "", hasOpenedIPv4:
	case (!hasSavedTime || isIPv6New) && last.GetEnabled() && last.GetDigest() == f.GetDigest():
		changedAt = req.now
	default:
		changedAt = req.last.SavedTimes[verdictChangedKey]
	}
	return map[string]time.Time{verdictChangedKey: changedAt}
}

// ruleListing is the parsed output of nft or iptables-save.
type ruleListing struct {
	ruleset
	// filter decides which packets the rules refuse. It lacks the chains of other programs, which
	// close no port.
	filter netfilter.Ruleset
	// setKinds maps "FAMILY TABLE NAME" to "set" or "map". It has only the nftables sets and maps
	// whose elements can decide whether an unknown host is refused.
	setKinds map[string]string
}

func newRuleListing() *ruleListing {
	return &ruleListing{ruleset: ruleset{}, setKinds: map[string]string{}}
}

// ruleset maps "TABLE CHAIN" to a chain. It is used to count the rules and to compute their digest.
type ruleset map[string]*chain

type chain struct {
	// isInput is true if incoming packets start in this chain.
	isInput bool
	// own summarises the policy and the rules that no other program maintains. all summarises every
	// rule.
	own, all ruleSummary
	// ownLines has the texts of the policy and rules in own, for display.
	ownLines []ruleLine
}

// ruleLine is the text of a rule or a policy. handle is the number by which nft names the rule, or
// 0.
type ruleLine struct {
	text   string
	handle uint64
}

// ruleSummary summarises one or more rules.
type ruleSummary struct {
	// blocks is true if a rule or the policy drops or rejects packets.
	blocks bool
	// jumps lists the chains that the rules jump to.
	jumps     []string
	ruleCount uint32
	digest    [sha256.Size]byte
}

func (s *ruleSummary) addRule(text string, rule ruleSummary) {
	s.blocks = s.blocks || rule.blocks
	s.jumps = append(s.jumps, rule.jumps...)
	s.ruleCount += rule.ruleCount
	s.digest = sha256.Sum256(append(s.digest[:], text...))
}

// ensureChain returns the named chain, and creates it if necessary.
func (s ruleset) ensureChain(name string) *chain {
	if s[name] == nil {
		s[name] = &chain{}
	}
	return s[name]
}

// addRule adds a rule or a policy, whose text goes into the digests. The rule is left out of c.own
// if another program maintains it, or if it only jumps to the chains of such programs.
func (c *chain) addRule(text string, line ruleLine, rule ruleSummary, isForeign bool) {
	c.all.addRule(text, rule)
	onlyJumpsToForeign := len(rule.jumps) > 0 && !rule.blocks && !slices.ContainsFunc(rule.jumps, func(to string) bool { return !isForeignChain(to) })
	if !isForeign && !onlyJumpsToForeign {
		c.own.addRule(text, rule)
		c.ownLines = append(c.ownLines, line)
	}
}

// isForeignChain reports whether a chain, or its table, is maintained by a VPN, a ban list, a
// container runtime or a hypervisor. Such chains change by themselves, and close no port.
// DOCKER-USER is not foreign, because admins write its rules.
func isForeignChain(name string) bool {
	prefixes := []string{
		"ts-input", "ts-forward", "NETBIRD-", "netbird-",
		"f2b-", "fail2ban-", "sshguard", "crowdsec", "CROWDSEC_",
		"DOCKER", "docker-bridges", "KUBE-", "kube-proxy", "cali-", "CILIUM_", "CNI-", "NETAVARK_", "netavark", "filter_IN_docker",
		"LIBVIRT_", "libvirt_network", "filter_IN_libvirt", "filter_IN_policy_libvirt",
	}
	return slices.ContainsFunc(strings.Fields(name), func(word string) bool {
		return word != "DOCKER-USER" && hasAnyPrefix(word, prefixes...)
	}) || hasAnyPrefix(name, "inet warren ", "inet lxd ", "inet incus ", "inet lxc ", "ip netbird ")
}

// isForeignRule reports whether one of those programs has put a rule into the machine's own chains.
// Such a rule refers to a set of banned addresses, or allows DNS and DHCP on a bridge for guests.
func isForeignRule(text string) bool {
	words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(` :[]"`, r) })
	hasWordWithPrefix := func(prefixes ...string) bool {
		return slices.ContainsFunc(words, func(word string) bool { return hasAnyPrefix(word, prefixes...) })
	}

	if i := slices.Index(words, "--match-set"); i >= 0 && i+1 < len(words) {
		return isForeignChain(words[i+1])
	}
	return hasWordWithPrefix("@f2b-", "@addr-set-", "@addr6-set-", "@crowdsec", "@sshguard") ||
		hasWordWithPrefix("virbr", "lxcbr", "lxdbr", "incusbr") && slices.ContainsFunc(words, func(word string) bool { return word == "53" || word == "67" || word == "547" })
}

func hasAnyPrefix(s string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(s, prefix) })
}

// summariseOwn counts and digests the machine's own rules that incoming packets can reach. In the
// result, Enabled means only that some packets are dropped.
func (s ruleset) summariseOwn(name string) *fleetv1.Firewall {
	f := s.summariseChains(selectOwnRules)
	f.Name = name
	return f
}

// selectOwnRules returns the summary of a chain's own rules, and whether the chain counts. An input
// chain that has no own rules and accepts everything does not count, since other programs create
// such chains for their rules.
func selectOwnRules(name string, c *chain) (ruleSummary, bool) {
	return c.own, !isForeignChain(name) && (!c.isInput || c.own.blocks || c.own.ruleCount > 0)
}

// legacyDigest returns the digest as older versions of warren computed it, which covered more
// rules.
func (s ruleset) legacyDigest() string {
	return s.summariseChains(func(name string, c *chain) (ruleSummary, bool) {
		return c.all, !strings.Contains(name, " f2b-") && !strings.HasPrefix(name, "inet warren ")
	}).GetDigest()
}

// summariseChains follows the jumps from the input chains, and adds up the rules. For each chain,
// selectRules returns the summary to add, or false to skip the chain and its jumps.
func (s ruleset) summariseChains(selectRules func(name string, c *chain) (ruleSummary, bool)) *fleetv1.Firewall {
	f := &fleetv1.Firewall{}
	digest := sha256.New()
	seen := map[string]bool{}
	queue := slices.DeleteFunc(slices.Sorted(maps.Keys(s)), func(name string) bool { return !s[name].isInput })

	for ; len(queue) > 0; queue = queue[1:] {
		name := queue[0]
		if s[name] == nil || seen[name] {
			continue
		}
		seen[name] = true
		if summary, ok := selectRules(name, s[name]); ok {
			f.Enabled = f.Enabled || summary.blocks
			f.Rules += summary.ruleCount
			digest.Write(summary.digest[:])
			queue = append(queue, summary.jumps...)
		}
	}

	f.Digest = fmt.Sprintf("%.6x", digest.Sum(nil))
	return f
}

// parseNft parses nft's output in the format of libnftables-json(5). It decodes one object at a
// time, because a container host has many thousands.
func (l *ruleListing) parseNft(r io.Reader) error {
	type object struct {
		Family, Table, Name, Chain, Hook, Policy string
		Flags, Expr, Type                        any
		Handle                                   uint64
	}

	decoder := json.NewDecoder(r)
	for range 3 { // skip the three tokens of {"nftables": [
		if _, err := decoder.Token(); err != nil {
			return err
		}
	}

	// These sets are keyed by "FAMILY TABLE". The rules of a dormant table are loaded, but have no
	// effect.
	dormant, mayBeDormant := map[string]bool{}, map[string]bool{}
	for decoder.More() {
		var item struct{ Table, Chain, Rule, Set, Map *object }
		if err := decoder.Decode(&item); err != nil {
			return err
		}

		if o := item.Table; o != nil {
			dormant[o.Family+" "+o.Name] = strings.Contains(fmt.Sprint(o.Flags), "dormant")
			// If a table has a single flag, nft 1.0.6 prints a wrong word for it, so the flag may
			// be "dormant".
			flag, isSingleFlag := o.Flags.(string)
			mayBeDormant[o.Family+" "+o.Name] = isSingleFlag && flag != "owner" && flag != "persist"
		}

		if o := item.Map; o != nil {
			l.setKinds[o.Family+" "+o.Table+" "+o.Name] = "map"
		}
		// Skip sets of single addresses. They can be long, and decide nothing about unknown hosts
		// in general.
		if o := item.Set; o != nil && (o.Type != "ipv4_addr" && o.Type != "ipv6_addr" || strings.Contains(fmt.Sprint(o.Flags), "interval")) {
			l.setKinds[o.Family+" "+o.Table+" "+o.Name] = "set"
		}

		if o := item.Chain; o != nil {
			table := o.Family + " " + o.Table
			c := l.ensureChain(table + " " + o.Name)
			c.isInput = o.Hook == "input" && !dormant[table] && o.Family != "arp" && o.Family != "bridge"
			c.addRule(o.Policy, ruleLine{text: ifElse(o.Policy == "", "", "policy "+o.Policy)}, ruleSummary{blocks: o.Policy == "drop"}, false)
			if !dormant[table] && !mayBeDormant[table] && !isForeignChain(table+" "+o.Name) {
				l.filter.AddNftChain(table, o.Name, o.Hook, o.Policy)
			}
		}

		if o := item.Rule; o != nil {
			table := o.Family + " " + o.Table
			text := fmt.Sprint(o.Expr)
			rule := ruleSummary{ruleCount: 1}
			rule.addVerdicts(table, o.Expr)
			// nft does not show an ipset's name, so a rule that matches an ipset and neither
			// accepts nor jumps is taken for a ban list. If no other rule blocks, readFirewall asks
			// iptables-save.
			isBanList := strings.Contains(text, "name:set type:match") && !strings.Contains(text, "accept:") && len(rule.jumps) == 0
			l.ensureChain(table+" "+o.Chain).addRule(text, ruleLine{text, o.Handle}, rule, isBanList || isForeignRule(text))
			if !isForeignChain(table + " " + o.Chain) {
				l.filter.AddNftRule(table, o.Chain, o.Expr)
			}
		}
	}
	return nil
}

// addVerdicts records the drops, rejects and jumps in an nftables expression. It searches
// recursively, since maps hold verdicts too.
func (s *ruleSummary) addVerdicts(table string, expr any) {
	switch expr := expr.(type) {
	case []any:
		for _, e := range expr {
			s.addVerdicts(table, e)
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(expr)) {
			s.blocks = s.blocks || key == "drop" || key == "reject"
			if target, ok := expr[key].(string); ok && key == "target" {
				s.jumps = append(s.jumps, table+" "+target)
			}
			s.addVerdicts(table, expr[key])
		}
	}
}

// parseIptables parses the output of iptables-save. All tables go into l.filter, but only the table
// "filter" is summarised.
func (l *ruleListing) parseIptables(r io.Reader) error {
	var table string
	return lineParser(func(line []byte) {
		fields := strings.Fields(string(line))
		if len(fields) > 1 && !isForeignChain(fields[1]) {
			l.filter.AddIptables(table, string(line))
		}

		// A line of one word, such as "*filter", begins a table. ":INPUT" gives the input chain's
		// policy, and "-A" adds a rule.
		switch {
		case len(fields) == 1:
			table = fields[0]
		case len(fields) == 0 || table != "*filter":
		case fields[0] == ":INPUT":
			c := l.ensureChain("filter INPUT")
			c.isInput = true
			c.addRule(fields[1], ruleLine{text: "policy " + fields[1]}, ruleSummary{blocks: fields[1] == "DROP"}, false)
		case fields[0] == "-A":
			rule := ruleSummary{ruleCount: 1}
			if i := max(slices.Index(fields, "-j"), slices.Index(fields, "-g")) + 1; i > 0 && i < len(fields) {
				rule.blocks = fields[i] == "DROP" || fields[i] == "REJECT"
				rule.jumps = []string{"filter " + fields[i]}
			}
			l.ensureChain("filter "+fields[1]).addRule(string(line), ruleLine{text: strings.Join(fields[2:], " ")}, rule, isForeignRule(string(line)))
		}
	})(r)
}
