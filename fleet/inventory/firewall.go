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

// AcceptedFirewallFile holds the digest of the rules that somebody has accepted.
const AcceptedFirewallFile = "/etc/warren/firewall.accepted"

const (
	// lastUplinks is a key of the firewall's Kept, and rejudgedAt one of its Seen.
	lastUplinks = "uplinks"
	rejudgedAt  = "rejudged"
	// firewallOffMemory is a day longer than the rule FirewallOff remembers a firewall.
	firewallOffMemory = 29 * day
)

// firewall tells whether strangers are refused, and sums up the rules. For the sum it asks nft, and
// iptables too if nft shows no filter: it cannot see legacy tables, nor all that iptables puts into nftables.
func (m machine) firewall(ctx context.Context, req request) (reading, error) {
	nft := newListing()
	err := m.run(ctx, nft.parseNft, "nft", "--json", "--stateless", "--terse", "list", "ruleset")
	if err != nil && causeOf(err) != unsupported {
		return reading{}, err
	}
	f := nft.judge("nftables")
	former := []string{nft.formerDigest()}
	describe := func() []string { return m.describeNft(ctx, nft.ruleset) }

	var iptables *listing
	if !f.Enabled {
		iptables = newListing()
		switch iptablesErr := m.run(ctx, iptables.parseIptables, "iptables-save"); {
		case iptablesErr == nil:
			former = append(former, iptables.formerDigest())
			if other := iptables.judge("iptables"); other.Enabled || err != nil {
				f = other
				describe = func() []string { return iptables.describe(nil) }
			}
		case causeOf(iptablesErr) != unsupported:
			return reading{}, iptablesErr
		case err != nil:
			return reading{}, lacking("neither nft nor iptables is installed")
		}
	}

	uplinks, keptUplinks := m.uplinksOr(req.last.Kept[lastUplinks])
	open, err := m.openFamily(ctx, uplinks, nft, iptables)
	if err != nil {
		return reading{}, err
	}
	f.OpenOver = pick(f.Enabled, open, "")
	f.Enabled = open == ""

	accepted := cmp.Or(m.acceptedFirewall(), req.last.Part.GetFirewall().GetAcceptedDigest())
	if slices.Contains(former, accepted) {
		f.Digest = accepted
	}
	r := firewallReading(f, accepted, req, describe)
	r.Kept[lastUplinks] = keptUplinks
	return r, nil
}

// firewallReading calls describe for the texts of rules that it has not seen yet. describe is nil
// for a firewall that does not show them.
func firewallReading(f *fleetv1.Firewall, accepted string, req request, describe func() []string) reading {
	f.AcceptedDigest = cmp.Or(accepted, req.last.Part.GetFirewall().GetAcceptedDigest(), pick(posture.Filters(f), f.Digest, ""))
	kept, change := compareRules(f, req.last.Kept, describe)
	rules := fact("firewall_rules", f.Digest)
	rules.difference = change

	seen := rejudged(f, req)
	isQuiet := req.now.Sub(seen[rejudgedAt]).Abs() < firewallOffMemory
	state := fact("firewall", pick(f.Enabled, "on", "off"))
	state.firstRead = map[string]bool{"": isQuiet}

	r := found(&fleetv1.Inventory{Firewall: f}, state, rules)
	r.Kept = kept
	r.Seen = seen
	if !isQuiet {
		r.Gauges = []gauge{boolean(series.FirewallEnabled, "", f.Enabled)}
	}
	return r
}

// rejudged returns the reading's Seen. Older versions took any rule that drops a packet for a firewall,
// and IPv6 is judged only once the machine has it. Where the same rules fail now, nobody has switched
// anything off, and rejudgedAt says since when. The series then pauses until the rule FirewallOff has
// forgotten its 1, or the firewall is closed, opened further or removed.
func rejudged(f *fleetv1.Firewall, req request) map[string]time.Time {
	last := req.last.Part.GetFirewall()
	_, wasStrict := req.last.Seen[rejudgedAt]
	isIPv6New := f.GetOpenOver() == "IPv6" && !hasIPv6(req.last.Kept[lastUplinks])
	hasOpenedIPv4 := f.GetOpenOver() == "IPv4" && last.GetOpenOver() == "IPv6"
	var since time.Time
	switch {
	case f.GetOpenOver() == "", hasOpenedIPv4:
	case (!wasStrict || isIPv6New) && last.GetEnabled() && last.GetDigest() == f.GetDigest():
		since = req.now
	default:
		since = req.last.Seen[rejudgedAt]
	}
	return map[string]time.Time{rejudgedAt: since}
}

// listing is what nft or iptables-save has printed.
type listing struct {
	ruleset
	// filter lacks the chains of other programs, which close no port.
	filter netfilter.Ruleset
	// sets has "set" or "map" for those of nftables whose elements can decide a stranger's fate.
	sets map[string]string
}

func newListing() *listing { return &listing{ruleset: ruleset{}, sets: map[string]string{}} }

// ruleset has chains by table and name.
type ruleset map[string]*chain

type chain struct {
	// input tells that incoming packets start here.
	input bool
	// own has the policy and the rules that no other program keeps, all has every rule.
	own, all tally
	// lines has what own sums up, for people.
	lines []ruleLine
}

// ruleLine is a rule or a policy. handle is the number by which nft names a rule, or 0.
type ruleLine struct {
	text   string
	handle uint64
}

// tally sums up rules.
type tally struct {
	// blocks tells that some packets end here.
	blocks bool
	jumps  []string
	rules  uint32
	digest [sha256.Size]byte
}

func (t *tally) add(text string, rule tally) {
	t.blocks = t.blocks || rule.blocks
	t.jumps = append(t.jumps, rule.jumps...)
	t.rules += rule.rules
	t.digest = sha256.Sum256(append(t.digest[:], text...))
}

func (s ruleset) chain(name string) *chain {
	if s[name] == nil {
		s[name] = &chain{}
	}
	return s[name]
}

func (c *chain) add(text string, line ruleLine, rule tally, foreign bool) {
	c.all.add(text, rule)
	leadsAway := len(rule.jumps) > 0 && !rule.blocks && !slices.ContainsFunc(rule.jumps, func(to string) bool { return !foreignChain(to) })
	if !foreign && !leadsAway {
		c.own.add(text, rule)
		c.lines = append(c.lines, line)
	}
}

// foreignChain reports whether a chain, or its table, is kept by a VPN, a ban list, a
// container runtime or a hypervisor. Those change by themselves, and close no port.
// People write DOCKER-USER.
func foreignChain(name string) bool {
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

// foreignRule tells the rules that such programs put into the machine's own chains: by
// the set of banned addresses, or as DNS and DHCP for a bridge of guests.
func foreignRule(text string) bool {
	words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(` :[]"`, r) })
	has := func(prefixes ...string) bool {
		return slices.ContainsFunc(words, func(word string) bool { return hasAnyPrefix(word, prefixes...) })
	}
	if i := slices.Index(words, "--match-set"); i >= 0 && i+1 < len(words) {
		return foreignChain(words[i+1])
	}
	return has("@f2b-", "@addr-set-", "@addr6-set-", "@crowdsec", "@sshguard") ||
		has("virbr", "lxcbr", "lxdbr", "incusbr") && slices.ContainsFunc(words, func(word string) bool { return word == "53" || word == "67" || word == "547" })
}

func hasAnyPrefix(s string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(s, prefix) })
}

// judge looks at the machine's own rules that incoming packets can reach. An input chain
// that has none and accepts all is left out, since other programs create it for theirs. Enabled
// tells here only that some packets are dropped.
func (s ruleset) judge(name string) *fleetv1.Firewall {
	f := s.walk(ownRules)
	f.Name = name
	return f
}

func ownRules(name string, c *chain) (tally, bool) {
	return c.own, !foreignChain(name) && (!c.input || c.own.blocks || c.own.rules > 0)
}

// formerDigest is the one that older versions have accepted, which took in more rules.
func (s ruleset) formerDigest() string {
	return s.walk(func(name string, c *chain) (tally, bool) {
		return c.all, !strings.Contains(name, " f2b-") && !strings.HasPrefix(name, "inet warren ")
	}).GetDigest()
}

// walk sums up the chains that count, from the input chains on.
func (s ruleset) walk(counts func(name string, c *chain) (tally, bool)) *fleetv1.Firewall {
	f := &fleetv1.Firewall{}
	digest := sha256.New()
	seen := map[string]bool{}
	queue := slices.DeleteFunc(slices.Sorted(maps.Keys(s)), func(name string) bool { return !s[name].input })
	for ; len(queue) > 0; queue = queue[1:] {
		name := queue[0]
		if s[name] == nil || seen[name] {
			continue
		}
		seen[name] = true
		if t, ok := counts(name, s[name]); ok {
			f.Enabled = f.Enabled || t.blocks
			f.Rules += t.rules
			digest.Write(t.digest[:])
			queue = append(queue, t.jumps...)
		}
	}
	f.Digest = fmt.Sprintf("%.6x", digest.Sum(nil))
	return f
}

// parseNft reads libnftables-json(5) one object at a time: a container host has
// many thousands.
func (s *listing) parseNft(r io.Reader) error {
	type object struct {
		Family, Table, Name, Chain, Hook, Policy string
		Flags, Expr, Type                        any
		Handle                                   uint64
	}
	d := json.NewDecoder(r)
	for range 3 { // {"nftables": [
		if _, err := d.Token(); err != nil {
			return err
		}
	}
	dormant, mayBeDormant := map[string]bool{}, map[string]bool{}
	for d.More() {
		var item struct{ Table, Chain, Rule, Set, Map *object }
		if err := d.Decode(&item); err != nil {
			return err
		}
		if o := item.Table; o != nil {
			dormant[o.Family+" "+o.Name] = strings.Contains(fmt.Sprint(o.Flags), "dormant")
			flag, isOne := o.Flags.(string) // nft 1.0.6 prints another word in place of a table's only flag
			mayBeDormant[o.Family+" "+o.Name] = isOne && flag != "owner" && flag != "persist"
		}
		if o := item.Map; o != nil {
			s.sets[o.Family+" "+o.Table+" "+o.Name] = "map"
		}
		// Single addresses decide nothing about strangers in general, and lists of them can be long.
		if o := item.Set; o != nil && (o.Type != "ipv4_addr" && o.Type != "ipv6_addr" || strings.Contains(fmt.Sprint(o.Flags), "interval")) {
			s.sets[o.Family+" "+o.Table+" "+o.Name] = "set"
		}
		if o := item.Chain; o != nil {
			table := o.Family + " " + o.Table
			c := s.chain(table + " " + o.Name)
			c.input = o.Hook == "input" && !dormant[table] && o.Family != "arp" && o.Family != "bridge"
			c.add(o.Policy, ruleLine{text: pick(o.Policy == "", "", "policy "+o.Policy)}, tally{blocks: o.Policy == "drop"}, false)
			if !dormant[table] && !mayBeDormant[table] && !foreignChain(table+" "+o.Name) {
				s.filter.AddNftChain(table, o.Name, o.Hook, o.Policy)
			}
		}
		if o := item.Rule; o != nil {
			table := o.Family + " " + o.Table
			text := fmt.Sprint(o.Expr)
			rule := tally{rules: 1}
			rule.findVerdicts(table, o.Expr)
			// nft does not show the name of an ipset. If no other rule blocks, iptables-save is asked.
			banList := strings.Contains(text, "name:set type:match") && !strings.Contains(text, "accept:") && len(rule.jumps) == 0
			s.chain(table+" "+o.Chain).add(text, ruleLine{text, o.Handle}, rule, banList || foreignRule(text))
			if !foreignChain(table + " " + o.Chain) {
				s.filter.AddNftRule(table, o.Chain, o.Expr)
			}
		}
	}
	return nil
}

// findVerdicts searches an expression in depth, since maps hold verdicts too.
func (t *tally) findVerdicts(table string, expr any) {
	switch expr := expr.(type) {
	case []any:
		for _, e := range expr {
			t.findVerdicts(table, e)
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(expr)) {
			t.blocks = t.blocks || key == "drop" || key == "reject"
			if target, ok := expr[key].(string); ok && key == "target" {
				t.jumps = append(t.jumps, table+" "+target)
			}
			t.findVerdicts(table, expr[key])
		}
	}
}

func (s *listing) parseIptables(r io.Reader) error {
	var table string
	return lines(func(line []byte) {
		f := strings.Fields(string(line))
		if len(f) > 1 && !foreignChain(f[1]) {
			s.filter.AddIptables(table, string(line))
		}

		switch {
		case len(f) == 1:
			table = f[0]
		case len(f) == 0 || table != "*filter":
		case f[0] == ":INPUT":
			c := s.chain("filter INPUT")
			c.input = true
			c.add(f[1], ruleLine{text: "policy " + f[1]}, tally{blocks: f[1] == "DROP"}, false)
		case f[0] == "-A":
			rule := tally{rules: 1}
			if i := max(slices.Index(f, "-j"), slices.Index(f, "-g")) + 1; i > 0 && i < len(f) {
				rule.blocks = f[i] == "DROP" || f[i] == "REJECT"
				rule.jumps = []string{"filter " + f[i]}
			}
			s.chain("filter "+f[1]).add(string(line), ruleLine{text: strings.Join(f[2:], " ")}, rule, foreignRule(string(line)))
		}
	})(r)
}
