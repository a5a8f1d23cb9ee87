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
	// ttl is how many seconds an answer, positive or negative, may be cached.
	ttl = 5
	// maxQuerySize limits a query, in bytes. Every answer fits into the 512 bytes of plain DNS.
	maxQuerySize = 1232
	// rcodeBadVersion is the extended response code for an unknown EDNS version (RFC 6891).
	rcodeBadVersion dns.RCode = 16
)

// Answer returns the reply to one DNS message, or nil if the message gets no reply. It answers
// REFUSED to questions outside the mesh's domain and addresses. It is safe for concurrent use.
func Answer(log trust.Shown, query []byte) []byte {
	var p dns.Parser
	h, err := p.Start(query)
	if err != nil || h.Response {
		return nil
	}

	// Stub resolvers skip a server that does not claim to offer recursion.
	reply := dns.Message{Header: dns.Header{ID: h.ID, Response: true, OpCode: h.OpCode, RecursionDesired: h.RecursionDesired, RecursionAvailable: true}}
	q, edns, err := parseQuestion(&p)
	if err == nil {
		reply.Questions = []dns.Question{q}
	}

	var code dns.RCode
	switch {
	case h.OpCode != 0:
		code = dns.RCodeNotImplemented
	case err != nil || len(query) > maxQuerySize:
		code = dns.RCodeFormatError
	// Bits 16 to 23 of the EDNS record's TTL field hold the version, which must be 0.
	case edns != nil && edns.TTL>>16&0xff != 0:
		code = rcodeBadVersion
	case q.Class != dns.ClassINET || q.Type == dns.TypeAXFR:
		code = dns.RCodeRefused
	default:
		code = addAnswers(log, q, &reply)
	}

	// The header holds the low four bits of the code, and the EDNS record holds the rest.
	reply.RCode = code & 0xf
	if edns != nil {
		opt := dns.Resource{Body: &dns.OPTResource{}}
		_ = opt.Header.SetEDNS0(maxQuerySize, code, false) // never fails
		reply.Additionals = []dns.Resource{opt}
	}
	out, _ := reply.Pack() // nil if a name can be parsed but not packed
	return out
}

// parseQuestion reads the message's only question, and its EDNS record if there is one.
func parseQuestion(p *dns.Parser) (q dns.Question, edns *dns.ResourceHeader, err error) {
	if q, err = p.Question(); err != nil {
		return q, nil, err
	}
	if !errors.Is(p.SkipQuestion(), dns.ErrSectionDone) {
		return q, nil, errors.New("more than one question")
	}

	// Skip to the additional records, and search them for the EDNS record, whose type is OPT.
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

// addAnswers puts the records that answer q into reply, and returns the response code.
func addAnswers(log trust.Shown, q dns.Question, reply *dns.Message) dns.RCode {
	addIfAsked := func(t dns.Type, body dns.ResourceBody) {
		if q.Type == t || q.Type == dns.TypeALL {
			reply.Answers = append(reply.Answers, newResource(q.Name, body))
		}
	}

	name := names.Canonical(q.Name.String())
	zone := dns.MustNewName(names.Domain(log) + ".")
	soa := &dns.SOAResource{NS: zone, MBox: zone, Serial: 1, Refresh: ttl, Retry: ttl, Expire: ttl, MinTTL: ttl}

	// The name is below the mesh's domain, or is a reverse look-up, or is the domain itself.
	var record names.Record
	var exists bool
	if short, inMeshDomain := names.Short(log, name); inMeshDomain {
		if record, exists = names.Lookup(log, name); !exists {
			// A site's name exists, although it has no address. NXDOMAIN for it would deny the
			// hosts below it too (RFC 8020).
			site, ok := log.Site(short)
			exists = ok && site.Label == short
		}
		for _, a := range record.Addresses {
			if a.Is4() {
				addIfAsked(dns.TypeA, &dns.AResource{A: a.As4()})
			} else {
				addIfAsked(dns.TypeAAAA, &dns.AAAAResource{AAAA: a.As16()})
			}
		}
	} else if a, ok := parseReverseName(name); ok {
		if record, exists = names.Reverse(log, a); exists {
			addIfAsked(dns.TypePTR, &dns.PTRResource{PTR: dns.MustNewName(record.Name + ".")})
		} else if !slices.ContainsFunc(meshPrefixes(log), func(p netip.Prefix) bool { return p.Contains(a) }) {
			return dns.RCodeRefused
		}
		soa = nil // the SOA is not valid for a reverse zone
	} else if exists = name == names.Domain(log); exists {
		addIfAsked(dns.TypeSOA, soa)
	} else {
		return dns.RCodeRefused
	}

	reply.Authoritative = true
	if len(reply.Answers) == 0 && soa != nil {
		reply.Authorities = []dns.Resource{newResource(zone, soa)} // for negative caching (RFC 2308)
	}
	if !exists {
		return dns.RCodeNameError
	}
	return dns.RCodeSuccess
}

func newResource(name dns.Name, body dns.ResourceBody) dns.Resource {
	return dns.Resource{Header: dns.ResourceHeader{Name: name, Class: dns.ClassINET, TTL: ttl}, Body: body}
}
