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

// Judge calls the firewall enabled if each profile in use drops some incoming packets.
// It asks inUse, for their names, only where that matters. The digest is the same on
// every network.
func (f Firewall) Judge(inUse func() ([]string, error)) (*fleetv1.Firewall, error) {
	rules, blocked := f.incoming()
	digest := sha256.New()
	fmt.Fprintln(digest, f.Profiles, rules)
	out := &fleetv1.Firewall{Name: "Windows Firewall", Rules: uint32(len(rules)), Digest: fmt.Sprintf("%.6x", digest.Sum(nil))}
	var open []string
	for _, p := range f.Profiles {
		letsAllIn := !p.Blocks && !blocked[p.Name] && !blocked[""]
		if !p.On || letsAllIn {
			open = append(open, p.Name)
		}
	}
	if len(open) == 0 || len(open) == len(f.Profiles) {
		out.Enabled = len(open) == 0
		return out, nil
	}
	used, err := inUse()
	if err != nil {
		return nil, err
	}
	out.Enabled = !slices.ContainsFunc(used, func(name string) bool { return slices.Contains(open, name) })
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
// the rules of Store apps, names, and versions in the paths of programs. blocked has
// the profiles with a rule that blocks, and "" for a rule of all profiles.
func (f Firewall) incoming() (rules []string, blocked map[string]bool) {
	version := regexp.MustCompile(`\d+(\.\d+){2,}`)
	distinct, blocked := map[string]bool{}, map[string]bool{}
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
		for _, name := range profiles {
			blocked[name] = blocked[name] || slices.Contains(fields, "Action=Block")
		}
	}
	return slices.Sorted(maps.Keys(distinct)), blocked
}
