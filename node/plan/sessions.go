package plan

import (
	"cmp"
	"net/netip"
	"slices"

	"warren/consensus/policy"
	"warren/mesh/identity"
	"warren/session"
)

// addSessions fills in which technicians may open which sessions on this machine. On a gateway that
// includes the site's hosts: named LAN addresses without warren, for which the gateway serves the
// sessions. It leaves out a technician whose own machine is not a current member (is not in
// b.compiled), since their key is on that machine. It also leaves out service accounts, so that the
// broker refuses their signatures whatever the grants are.
func (b *builder) addSessions() {
	if !b.isCurrentMember {
		return
	}

	for _, t := range b.dir.Technicians {
		if b.compiled.Has(t.Node) && !t.ServiceAccount {
			b.plan.Session.Technicians = append(b.plan.Session.Technicians, session.Technician{Key: t.Key, Name: t.Name, Node: t.Node, Address: b.addressOf(t.Node)})
		}
	}

	add := func(host string, all []policy.SessionGrant) {
		for _, g := range all {
			if !b.compiled.Has(g.Technician.Node) {
				continue
			}
			for _, grant := range splitGrant(g) {
				grant.Host = host
				b.plan.Session.Grants = append(b.plan.Session.Grants, grant)
			}
		}
	}

	const thisMachine = ""
	add(thisMachine, b.compiled.Sessions(b.self.ID))
	b.addWithheld()
	for _, h := range b.site.Hosts {
		b.plan.Session.Hosts = append(b.plan.Session.Hosts, session.Host{
			Name: h.Name, Site: b.site.Label, Address: h.Address, SSH: h.SSH, Web: h.Web, VNC: h.VNC, MAC: h.MAC,
		})
		add(h.Name, b.compiled.HostSessions(b.site.Label, h.Name))
	}
}

// addWithheld adds the verbs that the keys on this machine keep from technicians, so that a refusal
// can say why, and monitoring goes on.
func (b *builder) addWithheld() {
	for _, g := range b.compiled.Withheld(b.self.ID) {
		if !b.compiled.Has(g.Technician.Node) {
			continue
		}
		for _, grant := range splitGrant(g) {
			withheld := session.Grant{Technician: grant.Technician, Withheld: grant.Verbs, Users: grant.Users, Rights: session.Rights{Record: grant.Record}}
			b.plan.Session.Grants = append(b.plan.Session.Grants, withheld)
		}
	}
}

// addressOf returns a member's address in the mesh, by IPv4 if it has one.
func (b *builder) addressOf(id identity.NodeID) netip.Addr {
	d, _ := b.view.Log.Device(id)
	return cmp.Or(d.IPv4, b.view.Log.Mesh().Address(id))
}

// splitGrant converts a policy grant into session grants. It groups the verbs (kinds of session) by
// whether they act as an OS user, are recorded, or show a screen. Verbs that do not act as an OS
// user ignore the requested user, so any user is allowed for them.
func splitGrant(g policy.SessionGrant) []session.Grant {
	var userVerbs, recordedVerbs, screenVerbs, otherVerbs []string
	for _, v := range g.Verbs {
		switch {
		case v == policy.Shell && g.Record != policy.RecordNothing:
			recordedVerbs = append(recordedVerbs, string(v))
		case v.TakesUser():
			userVerbs = append(userVerbs, string(v))
		case v.Watches():
			screenVerbs = append(screenVerbs, string(v))
		default:
			otherVerbs = append(otherVerbs, string(v))
		}
	}

	anyUser := []string{"", session.Any, "root"} // the wildcard alone does not cover root
	record := map[policy.Record]session.Record{
		policy.RecordIfPossible: session.RecordIfPossible,
		policy.RecordRequired:   session.RecordRequired,
	}[g.Record]

	var out []session.Grant
	if recordedVerbs != nil {
		out = append(out, session.Grant{Technician: g.Technician.Key, Verbs: recordedVerbs, Users: g.Users, Rights: session.Rights{Record: record}})
	}
	if userVerbs != nil {
		out = append(out, session.Grant{Technician: g.Technician.Key, Verbs: userVerbs, Users: g.Users})
	}
	if screenVerbs != nil {
		out = append(out, session.Grant{Technician: g.Technician.Key, Verbs: screenVerbs, Users: anyUser, Rights: session.Rights{
			Consent: g.Consent, NoticeOptional: g.NoticeOptional, Record: record, Block: g.Block,
			ClipboardIn: g.Clipboard&policy.ClipboardIn != 0, ClipboardOut: g.Clipboard&policy.ClipboardOut != 0,
		}})
	}
	if otherVerbs != nil {
		out = append(out, session.Grant{Technician: g.Technician.Key, Verbs: otherVerbs, Users: anyUser, Rights: session.Rights{Ports: forwardPorts(g)}})
	}
	return out
}

func forwardPorts(g policy.SessionGrant) (out session.Ports) {
	if !slices.Contains(g.Verbs, policy.Forward) {
		return nil
	}
	for _, p := range g.Forward {
		out = append(out, session.PortRange{UDP: p.Protocol == policy.UDP, First: p.First, Last: p.Last})
	}
	return out
}
