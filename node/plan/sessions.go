package plan

import (
	"slices"

	"warren/consensus/policy"
	"warren/session"
)

// sessions fills in whom this machine lets in, and for what. A technician
// whose own machine is no member in force has nowhere to come from and is left
// out: that machine is where the key lies.
func (b *builder) sessions() {
	if !b.inForce {
		return
	}
	for _, t := range b.dir.Technicians {
		if b.compiled.Has(t.Node) {
			b.plan.Session.Technicians = append(b.plan.Session.Technicians, session.Technician{Key: t.Key, Name: t.Name, Node: t.Node})
		}
	}
	add := func(host string, all []policy.SessionGrant) {
		for _, g := range all {
			if !b.compiled.Has(g.Technician.Node) {
				continue
			}
			for _, one := range grants(g) {
				one.Host = host
				b.plan.Session.Grants = append(b.plan.Session.Grants, one)
			}
		}
	}
	add("", b.compiled.Sessions(b.self.ID))
	for _, h := range b.site.Hosts {
		b.plan.Session.Hosts = append(b.plan.Session.Hosts, session.Host{
			Name: h.Name, Site: b.site.Label, Address: h.Address, SSH: h.SSH, Web: h.Web, VNC: h.VNC, MAC: h.MAC,
		})
		add(h.Name, b.compiled.HostSessions(b.site.Label, h.Name))
	}
}

// grants splits a grant by whether its verbs act as an OS user, and show a
// screen. Where they act as none, the user a technician asks with means
// nothing, and any is right.
func grants(g policy.SessionGrant) []session.Grant {
	var as, recorded, watched, without []string
	for _, v := range g.Verbs {
		switch {
		case v == policy.Shell && g.Record != policy.RecordNothing:
			recorded = append(recorded, string(v))
		case v.TakesUser():
			as = append(as, string(v))
		case v.Watches():
			watched = append(watched, string(v))
		default:
			without = append(without, string(v))
		}
	}
	anybody := []string{"", session.Any, "root"}
	record := map[policy.Record]session.Record{
		policy.RecordIfPossible: session.RecordIfPossible,
		policy.RecordRequired:   session.RecordRequired,
	}[g.Record]
	var out []session.Grant
	if recorded != nil {
		out = append(out, session.Grant{Technician: g.Technician.Key, Verbs: recorded, Users: g.Users, Rights: session.Rights{Record: record}})
	}
	if as != nil {
		out = append(out, session.Grant{Technician: g.Technician.Key, Verbs: as, Users: g.Users})
	}
	if watched != nil {
		out = append(out, session.Grant{Technician: g.Technician.Key, Verbs: watched, Users: anybody, Rights: session.Rights{
			Consent: g.Consent, Record: record,
			ClipboardIn: g.Clipboard&policy.ClipboardIn != 0, ClipboardOut: g.Clipboard&policy.ClipboardOut != 0,
		}})
	}
	if without != nil {
		out = append(out, session.Grant{Technician: g.Technician.Key, Verbs: without, Users: anybody, Rights: session.Rights{Ports: forwardPorts(g)}})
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
