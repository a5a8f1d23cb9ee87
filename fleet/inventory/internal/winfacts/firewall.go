package winfacts

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Profile is how Windows Firewall treats one kind of network.
type Profile struct {
	// Name is "Domain", "Private" or "Public".
	Name string
	// Blocks is true if the profile drops the incoming packets that no rule allows.
	On, Blocks bool
}

// Firewall is the settings and rules of Windows Firewall.
type Firewall struct {
	Profiles []Profile
	// Rules are in the registry's format ([MS-GPFAS] 2.2.2.19), as in "v2.30|Action=Allow|Dir=In|".
	Rules []string
}

// Judge summarises the firewall. It counts as enabled if every active profile refuses connections
// to unused ports. Judge calls activeProfiles for their names only if the result depends on them.
// The digest does not depend on the network that the machine is on.
func (f Firewall) Judge(activeProfiles func() ([]string, error)) (*fleetv1.Firewall, error) {
	rules, actions := f.incomingRules()
	digest := sha256.New()
	fmt.Fprintln(digest, f.Profiles, rules)
	summary := &fleetv1.Firewall{Name: "Windows Firewall", Rules: uint32(len(rules)), Digest: fmt.Sprintf("%.6x", digest.Sum(nil))}

	// An open profile accepts connections to unused ports. An unfiltered profile blocks nothing at
	// all.
	var openProfiles, unfilteredProfiles []string
	for _, p := range f.Profiles {
		// The keys of actions are explained at incomingRules. "Block all" and "Allow all" are rules
		// that cover the unused ports.
		hasRule := func(action string) bool { return actions[p.Name+" "+action] || actions[" "+action] }
		refuses := hasRule("Block all") || p.Blocks && !hasRule("Allow all") // a rule that blocks wins
		if !p.On || !refuses {
			openProfiles = append(openProfiles, p.Name)
		}
		if !p.On || !p.Blocks && !hasRule("Block") {
			unfilteredProfiles = append(unfilteredProfiles, p.Name)
		}
	}

	// If all profiles behave alike, it does not matter which of them are active.
	isMixed := func(names []string) bool { return len(names) > 0 && len(names) < len(f.Profiles) }
	active := []string{"Domain", "Private", "Public"}
	if isMixed(openProfiles) || isMixed(unfilteredProfiles) {
		var err error
		if active, err = activeProfiles(); err != nil {
			return nil, err
		}
	}

	isActive := func(name string) bool { return slices.Contains(active, name) }
	summary.Enabled = !slices.ContainsFunc(openProfiles, isActive)
	// OpenOver marks a firewall that blocks some packets, but still leaves unused ports open.
	if !summary.Enabled && !slices.ContainsFunc(unfilteredProfiles, isActive) {
		summary.OpenOver = "IPv4"
	}
	return summary, nil
}

// Describe returns a line of text for each profile and rule that the digest covers.
func (f Firewall) Describe() (lines []string) {
	for _, p := range f.Profiles {
		lines = append(lines, fmt.Sprintf("Profile=%s On=%t BlocksByDefault=%t", p.Name, p.On, p.Blocks))
	}

	rules, _ := f.incomingRules()
	simplify := strings.NewReplacer("Active=TRUE|", "", "Dir=In|", "", "|", " ")
	for _, rule := range rules {
		lines = append(lines, simplify.Replace(rule))
	}
	return lines
}

// incomingRules returns the active rules for incoming packets. It leaves out the parts that change
// without an admin's action: the rules of Store apps, the names of rules, and version numbers in
// program paths.
//
// actions has the key "PROFILE ACTION" for each rule, such as "Public Block". If the rule covers
// unused ports, "PROFILE ACTION all" is true as well. PROFILE is empty for a rule that applies to
// all profiles.
func (f Firewall) incomingRules() (rules []string, actions map[string]bool) {
	version := regexp.MustCompile(`\d+(\.\d+){2,}`)
	distinct, actions := map[string]bool{}, map[string]bool{}
	for _, rule := range f.Rules {
		fields := strings.Split(rule, "|")[1:]
		if !slices.Contains(fields, "Dir=In") || !slices.Contains(fields, "Active=TRUE") {
			continue
		}

		var stableFields, profiles []string
		isStoreApp := false
		for _, field := range fields {
			switch key, value, _ := strings.Cut(field, "="); key {
			case "", "Name", "Desc", "EmbedCtxt":
			case "AppPkgId", "PFN", "LUOwn":
				isStoreApp = true
			case "App":
				path := strings.ToLower(value)
				isStoreApp = isStoreApp || strings.Contains(path, `\program files\windowsapps\`)
				stableFields = append(stableFields, "App="+version.ReplaceAllString(path, "*"))
			case "Profile":
				profiles = append(profiles, value)
				stableFields = append(stableFields, field)
			default:
				stableFields = append(stableFields, field)
			}
		}
		if isStoreApp {
			continue
		}

		distinct[strings.Join(stableFields, "|")] = true

		if len(profiles) == 0 {
			profiles = []string{""}
		}
		action := " Allow"
		if slices.Contains(fields, "Action=Block") {
			action = " Block"
		}
		for _, name := range profiles {
			actions[name+action] = true
			actions[name+action+" all"] = actions[name+action+" all"] || coversUnusedPorts(stableFields)
		}
	}
	return slices.Sorted(maps.Keys(distinct)), actions
}

// coversUnusedPorts reports whether a rule applies to TCP from every address, to every program, and
// to more than half of all ports.
func coversUnusedPorts(fields []string) bool {
	var namesPorts bool
	var portCount int
	for _, field := range fields {
		// Protocol 6 is TCP, and LPort lists local ports. Any field that is not named here is taken
		// to narrow the rule.
		switch key, value, _ := strings.Cut(field, "="); {
		case slices.Contains([]string{"Action", "Active", "Dir", "Profile", "Edge"}, key), field == "Protocol=6":
		case strings.HasPrefix(key, "LPort"):
			var first, last int
			_, _ = fmt.Sscanf(value, "%d-%d", &first, &last) // a single port adds nothing to the count
			portCount += max(0, last-first)
			namesPorts = true
		default:
			return false
		}
	}
	return !namesPorts || portCount > 1<<15
}
