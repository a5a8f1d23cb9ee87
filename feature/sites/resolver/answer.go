package resolver

import (
	"errors"
	"net/netip"
	"slices"

	dns "golang.org/x/net/dns/dnsmessage"

	"warren/consensus/trust"
	"warren/node/names"
)

const (
	// ttl is how many seconds an answer may be cached, a negative one too.
	ttl = 5
	// maxQuery bounds a query, in bytes. Every answer fits the 512 of plain DNS.
	maxQuery = 1232
	// badVersion is the extended response code for an unknown EDNS (RFC 6891).
	badVersion dns.RCode = 16
)

// Answer answers one DNS message; nil means that it gets no answer. Questions outside
// the mesh's domain and addresses are REFUSED. It is safe for concurrent use.
func Answer(log trust.Shown, query []byte) []byte {
	var p dns.Parser
	h, err := p.Start(query)
	if err != nil || h.Response {
		return nil
	}
	// Stub resolvers pass over a server that does not claim to recurse.
	m := dns.Message{Header: dns.Header{ID: h.ID, Response: true, OpCode: h.OpCode, RecursionDesired: h.RecursionDesired, RecursionAvailable: true}}
	q, edns, err := question(&p)
	if err == nil {
		m.Questions = []dns.Question{q}
	}
	var code dns.RCode
	switch {
	case h.OpCode != 0:
		code = dns.RCodeNotImplemented
	case err != nil || len(query) > maxQuery:
		code = dns.RCodeFormatError
	case edns != nil && edns.TTL>>16&0xff != 0:
		code = badVersion
	case q.Class != dns.ClassINET || q.Type == dns.TypeAXFR:
		code = dns.RCodeRefused
	default:
		code = resolve(log, q, &m)
	}
	m.RCode = code & 0xf
	if edns != nil {
		opt := dns.Resource{Body: &dns.OPTResource{}}
		_ = opt.Header.SetEDNS0(maxQuery, code, false) // never fails
		m.Additionals = []dns.Resource{opt}
	}
	out, _ := m.Pack() // nil for a name that can be read but not written
	return out
}

// question reads the only question, and the EDNS record if there is one.
func question(p *dns.Parser) (q dns.Question, edns *dns.ResourceHeader, err error) {
	if q, err = p.Question(); err != nil {
		return q, nil, err
	}
	if !errors.Is(p.SkipQuestion(), dns.ErrSectionDone) {
		return q, nil, errors.New("more than one question")
	}
	for err = errors.Join(p.SkipAllAnswers(), p.SkipAllAuthorities()); err == nil; err = p.SkipAdditional() {
		if h, err := p.AdditionalHeader(); err == nil && h.Type == dns.TypeOPT {
			return q, &h, nil
		}
	}
	if errors.Is(err, dns.ErrSectionDone) {
		err = nil
	}
	return q, nil, err
}

// resolve puts the records for q into m.
func resolve(log trust.Shown, q dns.Question, m *dns.Message) dns.RCode {
	add := func(t dns.Type, body dns.ResourceBody) {
		if q.Type == t || q.Type == dns.TypeALL {
			m.Answers = append(m.Answers, resource(q.Name, body))
		}
	}
	name := names.Canonical(q.Name.String())
	zone := dns.MustNewName(names.Domain(log) + ".")
	soa := &dns.SOAResource{NS: zone, MBox: zone, Serial: 1, Refresh: ttl, Retry: ttl, Expire: ttl, MinTTL: ttl}
	var r names.Record
	var exists bool
	if short, ours := names.Short(log, name); ours {
		if r, exists = names.Lookup(log, name); !exists {
			// NXDOMAIN for a site would deny the hosts below it too (RFC 8020).
			site, ok := log.Site(short)
			exists = ok && site.Label == short
		}
		for _, a := range r.Addresses {
			if a.Is4() {
				add(dns.TypeA, &dns.AResource{A: a.As4()})
			} else {
				add(dns.TypeAAAA, &dns.AAAAResource{AAAA: a.As16()})
			}
		}
	} else if a, ok := addressOf(name); ok {
		if r, exists = names.Reverse(log, a); exists {
			add(dns.TypePTR, &dns.PTRResource{PTR: dns.MustNewName(r.Name + ".")})
		} else if !slices.ContainsFunc(prefixes(log), func(p netip.Prefix) bool { return p.Contains(a) }) {
			return dns.RCodeRefused
		}
		soa = nil // it is not that of a reverse zone
	} else if exists = name == names.Domain(log); exists {
		add(dns.TypeSOA, soa)
	} else {
		return dns.RCodeRefused
	}
	m.Authoritative = true
	if len(m.Answers) == 0 && soa != nil {
		m.Authorities = []dns.Resource{resource(zone, soa)} // for negative caching (RFC 2308)
	}
	if !exists {
		return dns.RCodeNameError
	}
	return dns.RCodeSuccess
}

func resource(name dns.Name, body dns.ResourceBody) dns.Resource {
	return dns.Resource{Header: dns.ResourceHeader{Name: name, Class: dns.ClassINET, TTL: ttl}, Body: body}
}
