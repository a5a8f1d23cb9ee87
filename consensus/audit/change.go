package audit

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// changeValue names the last value of a record that holds the hash of its change there
// and not in Statement. Older members are sent no change from the first site or client
// on, and would take a record for forged whose Statement they lack.
const changeValue = "change"

// Changed are the records of a change that took the log from before to after:
// one for each machine and site.
func Changed(before, after *trust.Log, s *warrenv1.Statement) ([]*warrenv1.AuditRecord, error) {
	var m warrenv1.Change
	if err := proto.Unmarshal(s.GetPayload(), &m); err != nil {
		return nil, err
	}
	var out []*warrenv1.AuditRecord
	for _, one := range m.GetMembers() {
		r := resting(warrenv1.AuditAct_AUDIT_ACT_MACHINE_CHANGED, s)
		machine(r, before, after, identity.NodeID(one.GetNode()))
		r.Target = Machine(before, identity.NodeID(one.GetNode())) // under the name it was known by
		r.Reason = one.GetRemoval().GetReason()
		out = append(out, r)
	}
	for _, one := range m.GetSites() {
		r := resting(warrenv1.AuditAct_AUDIT_ACT_POLICY_REPLACED, s) // older members decode no new act
		r.Target = &warrenv1.AuditParty{Kind: warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_SITE, Name: one.GetSite()}
		name := cmp.Or(one.GetRename(), one.GetSite())
		was, _ := before.Site(one.GetSite())
		is, _ := after.Site(name)
		was.Name, is.Name = one.GetSite(), name
		r.Before, r.After = differing(siteValues(was, one), siteValues(is, one))
		out = append(out, r)
	}
	for _, r := range out {
		r.Actors = signers(before, s)
		if m.GetSequence() >= after.ChangedBeforeSites() {
			r.After = append(r.After, values(changeValue, hex.EncodeToString(r.GetStatement()))...)
			r.Statement = nil
		}
	}
	return out, nil
}

// restoreChange undoes what Changed does for older members.
func restoreChange(r *warrenv1.AuditRecord) {
	if r.GetAct() == warrenv1.AuditAct_AUDIT_ACT_POLICY_REPLACED && r.GetTarget().GetKind() == warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_SITE {
		r.Act = warrenv1.AuditAct_AUDIT_ACT_SITE_CHANGED
	}
	if last := len(r.GetAfter()) - 1; isChange(r.GetAct()) && last >= 0 && r.GetAfter()[last].GetName() == changeValue {
		r.Statement, _ = hex.DecodeString(r.GetAfter()[last].GetValue()) // Verify finds no change for a bad one
		r.After = r.GetAfter()[:last]
	}
}

func isChange(a warrenv1.AuditAct) bool {
	return a == warrenv1.AuditAct_AUDIT_ACT_MACHINE_CHANGED || a == warrenv1.AuditAct_AUDIT_ACT_SITE_CHANGED
}

// siteValues describe a site, with those of its routes and hosts that m touches.
func siteValues(s trust.Site, m *warrenv1.SiteChange) []*warrenv1.AuditValue {
	named := func(name string, tags []string) string {
		return strings.Join(append([]string{name}, tags...), " tag:")
	}
	var routes, hosts []string
	touched := touchedRoutes(m)
	for _, r := range s.Routes {
		if touched[r.Prefix] {
			text := fmt.Sprintf("%s %s virtual %s", named(r.Name, r.Tags), r.Prefix, r.Virtual)
			for _, a := range r.Probes {
				text += " probe " + a.String()
			}
			routes = append(routes, text)
		}
	}
	names := slices.Clone(m.GetRemoveHosts())
	for _, h := range m.GetHosts() {
		names = append(names, h.GetName())
	}
	for _, name := range names {
		if h, ok := s.Host(name); ok {
			text := fmt.Sprintf("%s %s ssh %d web %d vnc %d", named(h.Name, h.Tags), h.Address, h.SSH, h.Web, h.VNC)
			if h.MAC != [6]byte{} {
				text += " mac " + hex.EncodeToString(h.MAC[:])
			}
			hosts = append(hosts, text)
		}
	}
	exit := ""
	if s.Exit != nil {
		exit = named(s.Exit.Name, s.Exit.Tags)
	}
	return values("name", s.Name, "routes", strings.Join(routes, ", "), "hosts", strings.Join(hosts, ", "), "exit", exit)
}

func touchedRoutes(m *warrenv1.SiteChange) map[netip.Prefix]bool {
	texts := slices.Clone(m.GetRemoveRoutes())
	for _, r := range m.GetRoutes() {
		texts = append(texts, r.GetPrefix())
	}
	out := map[netip.Prefix]bool{}
	for _, text := range texts {
		p, _ := netip.ParsePrefix(text) // the change is verified
		out[p] = true
	}
	return out
}
