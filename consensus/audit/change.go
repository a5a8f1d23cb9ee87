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

// A change is a signed statement that edits machines or sites in the trust log. This file derives
// its audit records, each with an act (what was done), a target, and named values from before and
// after. A record's Statement field normally holds the hash of the signed statement behind it.

// changeValue is the name of a record's last value if that value, instead of the Statement field,
// holds the hash of the signed change. Stored logs have this form from the first change of a site or
// a client on, and every controller has to derive the same bytes.
const changeValue = "change"

// Changed returns the audit records of the signed change s, which took the trust log from before
// to after. There is one record for each machine and each site that s changes.
func Changed(before, after *trust.Log, s *warrenv1.Statement) ([]*warrenv1.AuditRecord, error) {
	var payload warrenv1.Change
	if err := proto.Unmarshal(s.GetPayload(), &payload); err != nil {
		return nil, err
	}

	var out []*warrenv1.AuditRecord
	for _, change := range payload.GetMembers() {
		r := newRecord(warrenv1.AuditAct_AUDIT_ACT_MACHINE_CHANGED, s)
		describeMachine(r, before, after, identity.NodeID(change.GetNode()))
		r.Target = Machine(before, identity.NodeID(change.GetNode())) // with its name from before the change
		r.Reason = change.GetRemoval().GetReason()
		out = append(out, r)
	}

	for _, change := range payload.GetSites() {
		r := newRecord(warrenv1.AuditAct_AUDIT_ACT_POLICY_REPLACED, s) // stored logs have this act for sites
		r.Target = &warrenv1.AuditParty{Kind: warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_SITE, Name: change.GetSite()}
		name := cmp.Or(change.GetRename(), change.GetSite())
		oldSite, _ := before.Site(change.GetSite())
		newSite, _ := after.Site(name)
		oldSite.Name = change.GetSite()
		newSite.Name = name
		r.Before, r.After = diffValues(siteValues(oldSite, change), siteValues(newSite, change))
		out = append(out, r)
	}

	for _, r := range out {
		r.Actors = signerParties(before, s)

		// From the first change of a site or a client on, move the hash: see changeValue.
		isSinceSites := payload.GetSequence() >= after.ChangedBeforeSites()
		if isSinceSites {
			r.After = append(r.After, namedValues(changeValue, hex.EncodeToString(r.GetStatement()))...)
			r.Statement = nil
		}
	}
	return out, nil
}

// restoreChange undoes the encoding that Changed uses: it restores the record's real act and its
// Statement field.
func restoreChange(r *warrenv1.AuditRecord) {
	if r.GetAct() == warrenv1.AuditAct_AUDIT_ACT_POLICY_REPLACED && r.GetTarget().GetKind() == warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_SITE {
		r.Act = warrenv1.AuditAct_AUDIT_ACT_SITE_CHANGED
	}

	if last := len(r.GetAfter()) - 1; isChange(r.GetAct()) && last >= 0 && r.GetAfter()[last].GetName() == changeValue {
		r.Statement, _ = hex.DecodeString(r.GetAfter()[last].GetValue()) // Verify reports a bad hash as an unsigned change
		r.After = r.GetAfter()[:last]
	}
}

func isChange(a warrenv1.AuditAct) bool {
	return a == warrenv1.AuditAct_AUDIT_ACT_MACHINE_CHANGED || a == warrenv1.AuditAct_AUDIT_ACT_SITE_CHANGED
}

// siteValues describes a site: its name, its exit to the internet, and only those routes (LANs) and
// hosts (named LAN addresses) that change touches.
func siteValues(site trust.Site, change *warrenv1.SiteChange) []*warrenv1.AuditValue {
	withTags := func(name string, tags []string) string {
		return strings.Join(append([]string{name}, tags...), " tag:")
	}

	var routes, hosts []string
	touched := touchedRoutes(change)
	for _, r := range site.Routes {
		if touched[r.Prefix] {
			text := fmt.Sprintf("%s %s virtual %s", withTags(r.Name, r.Tags), r.Prefix, r.Virtual)
			for _, a := range r.Probes {
				text += " probe " + a.String()
			}
			routes = append(routes, text)
		}
	}

	names := slices.Clone(change.GetRemoveHosts())
	for _, h := range change.GetHosts() {
		names = append(names, h.GetName())
	}
	for _, name := range names {
		if h, ok := site.Host(name); ok {
			text := fmt.Sprintf("%s %s ssh %d web %d vnc %d", withTags(h.Name, h.Tags), h.Address, h.SSH, h.Web, h.VNC)
			if h.MAC != [6]byte{} {
				text += " mac " + hex.EncodeToString(h.MAC[:])
			}
			hosts = append(hosts, text)
		}
	}

	exit := ""
	if site.Exit != nil {
		exit = withTags(site.Exit.Name, site.Exit.Tags)
	}
	return namedValues("name", site.Name, "routes", strings.Join(routes, ", "), "hosts", strings.Join(hosts, ", "), "exit", exit)
}

// touchedRoutes returns the prefixes of the routes that m sets or removes.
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
