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
	// Blocks tells that it drops what no rule allows.
	On, Blocks bool
}

// Firewall is the settings and rules of Windows Firewall.
type Firewall struct {
	Profiles []Profile
	// Rules are in the registry's form ([MS-GPFAS] 2.2.2.19): "v2.30|Action=Allow|Dir=In|".
	Rules []string
}

// Judge calls the firewall enabled if each profile in use refuses connections to unused ports.
// It asks inUse, for their names, only where that matters. The digest is the same on
// every network.
func (f Firewall) Judge(inUse func() ([]string, error)) (*fleetv1.Firewall, error) {
	rules, actions := f.incoming()
	digest := sha256.New()
	fmt.Fprintln(digest, f.Profiles, rules)
	out := &fleetv1.Firewall{Name: "Windows Firewall", Rules: uint32(len(rules)), Digest: fmt.Sprintf("%.6x", digest.Sum(nil))}
	var open, idle []string
	for _, p := range f.Profiles {
		has := func(action string) bool { return actions[p.Name+" "+action] || actions[" "+action] }
		refuses := has("Block all") || p.Blocks && !has("Allow all") // a rule that blocks wins
		if !p.On || !refuses {
			open = append(open, p.Name)
		}
		if !p.On || !p.Blocks && !has("Block") {
			idle = append(idle, p.Name)
		}
	}

	isMixed := func(names []string) bool { return len(names) > 0 && len(names) < len(f.Profiles) }
	used := []string{"Domain", "Private", "Public"}
	if isMixed(open) || isMixed(idle) {
		var err error
		if used, err = inUse(); err != nil {
			return nil, err
		}
	}
	isUsed := func(name string) bool { return slices.Contains(used, name) }
	out.Enabled = !slices.ContainsFunc(open, isUsed)
	if !out.Enabled && !slices.ContainsFunc(idle, isUsed) {
		out.OpenOver = "IPv4"
	}
	return out, nil
}

// Describe gives a line for each profile and rule that the digest covers.
func (f Firewall) Describe() (lines []string) {
	for _, p := range f.Profiles {
		lines = append(lines, fmt.Sprintf("Profile=%s On=%t BlocksByDefault=%t", p.Name, p.On, p.Blocks))
	}

	rules, _ := f.incoming()
	plain := strings.NewReplacer("Active=TRUE|", "", "Dir=In|", "", "|", " ")
	for _, rule := range rules {
		lines = append(lines, plain.Replace(rule))
	}
	return lines
}

// incoming returns the active rules for incoming packets, without what changes by itself:
// the rules of Store apps, names, and versions in the paths of programs. actions has
// "PROFILE ACTION" for each rule, and also "PROFILE ACTION all" if it covers unused ports. The
// profile is empty for a rule of all profiles.
func (f Firewall) incoming() (rules []string, actions map[string]bool) {
	version := regexp.MustCompile(`\d+(\.\d+){2,}`)
	distinct, actions := map[string]bool{}, map[string]bool{}
	for _, rule := range f.Rules {
		fields := strings.Split(rule, "|")[1:]
		if !slices.Contains(fields, "Dir=In") || !slices.Contains(fields, "Active=TRUE") {
			continue
		}
		var kept, profiles []string
		storeApp := false
		for _, field := range fields {
			switch key, value, _ := strings.Cut(field, "="); key {
			case "", "Name", "Desc", "EmbedCtxt":
			case "AppPkgId", "PFN", "LUOwn":
				storeApp = true
			case "App":
				path := strings.ToLower(value)
				storeApp = storeApp || strings.Contains(path, `\program files\windowsapps\`)
				kept = append(kept, "App="+version.ReplaceAllString(path, "*"))
			case "Profile":
				profiles = append(profiles, value)
				kept = append(kept, field)
			default:
				kept = append(kept, field)
			}
		}
		if storeApp {
			continue
		}
		distinct[strings.Join(kept, "|")] = true
		if len(profiles) == 0 {
			profiles = []string{""}
		}
		action := " Allow"
		if slices.Contains(fields, "Action=Block") {
			action = " Block"
		}
		for _, name := range profiles {
			actions[name+action] = true
			actions[name+action+" all"] = actions[name+action+" all"] || coversUnusedPorts(kept)
		}
	}
	return slices.Sorted(maps.Keys(distinct)), actions
}

// coversUnusedPorts reports whether a rule holds for TCP from everywhere, for every program and for
// most ports.
func coversUnusedPorts(fields []string) bool {
	var namesPorts bool
	var ports int
	for _, field := range fields {
		switch key, value, _ := strings.Cut(field, "="); {
		case slices.Contains([]string{"Action", "Active", "Dir", "Profile", "Edge"}, key), field == "Protocol=6":
		case strings.HasPrefix(key, "LPort"):
			var first, last int
			_, _ = fmt.Sscanf(value, "%d-%d", &first, &last) // a single port counts for none
			ports += max(0, last-first)
			namesPorts = true
		default:
			return false
		}
	}
	return !namesPorts || ports > 1<<15
}
