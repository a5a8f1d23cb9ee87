package dns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/kind"
)

const (
	// resendAfter is how long to wait for an answer over UDP before the question is sent again.
	resendAfter = time.Second
	// maxDatagram is the size of the receive buffer. It leaves room for a server that ignores the
	// limit of 512 bytes.
	maxDatagram = 4 << 10
)

// Kind describes the kind "dns".
func Kind() kind.Kind {
	return kind.Kind{
		Kind: &agentlessv1.Kind{
			Name: "dns", Help: "Asks a DNS server, and checks its answer.", Target: agentlessv1.TargetForm_TARGET_FORM_HOST_PORT, Port: 53, Example: "10.1.0.1",
			Options: []*agentlessv1.Option{
				{Name: "query", Type: kind.TextOption, Help: "the name to look up, or an IP address for PTR", Pattern: `[A-Za-z0-9._:-]+`, Form: "a DNS name or an IP address"},
				{Name: "type", Type: kind.TextOption, Help: "the type of record to ask for", Default: "A", Choices: strings.Fields("A AAAA CAA CNAME MX NS PTR SOA SRV TXT")},
				{Name: "expect", Type: kind.TextOption, List: true, Help: "an address, name or text that the answer has to have"},
				kind.Timeout(),
			},
		},
		Class: "service", Timeout: 5 * time.Second, Open: newProber,
	}
}

type prober struct {
	kind.Source
	queryName  string
	recordType uint16
}

func newProber(s kind.Source) (kind.Prober, error) {
	query := s.Option("query")
	if query == "" && s.Option("expect") != "" {
		return nil, errors.New("--expect needs --query")
	}

	if query == "" {
		return prober{s, ".", dns.TypeNS}, nil
	}
	if reverse, err := dns.ReverseAddr(query); err == nil {
		return prober{s, reverse, dns.TypePTR}, nil
	}
	if _, ok := dns.IsDomainName(query); !ok {
		return nil, fmt.Errorf("--query %.80q is not a DNS name", query)
	}
	return prober{s, dns.Fqdn(query), dns.StringToType[s.Option("type")]}, nil
}

func (p prober) Poll(ctx context.Context, r *kind.Reading) error {
	answer, err := p.sendQuery(ctx, "udp")
	if err == nil && answer.Truncated {
		answer, err = p.sendQuery(ctx, "tcp")
	}
	if err != nil {
		return p.Explain(err)
	}

	code := cmp.Or(dns.RcodeToString[answer.Rcode], strconv.Itoa(answer.Rcode))
	query := p.Option("query")
	typeName := dns.TypeToString[p.recordType]
	if query == "" {
		r.AddFinding("The server answers (%s). Set --query to check that it resolves a name.", code)
		return nil
	}

	var records []string
	for _, rr := range answer.Answer {
		if rr.Header().Rrtype == p.recordType {
			records = append(records, recordText(rr))
		}
	}
	switch {
	case answer.Rcode == dns.RcodeNameError:
		return fmt.Errorf("wrong answer: the server says that %s does not exist", query)
	case answer.Rcode != dns.RcodeSuccess:
		return fmt.Errorf("wrong answer: the server answers %s for %s", code, query)
	case len(records) == 0:
		return fmt.Errorf("wrong answer: the server has no %s record for %s", typeName, query)
	}

	slices.Sort(records)
	for _, expected := range p.List("expect") {
		if !slices.ContainsFunc(records, func(got string) bool { return p.recordMatches(got, expected) }) {
			return fmt.Errorf("wrong answer: %.60q is not among the %s records of %s, which are %s", expected, typeName, query, strings.Join(records, ", "))
		}
	}
	r.AddFinding("%s has the %s records %s.", query, typeName, strings.Join(records, ", "))
	return nil
}

// recordText returns the data of a record as a zone file has it, without the final dot of a name
// and without the quotes of a text.
func recordText(rr dns.RR) string {
	if txt, ok := rr.(*dns.TXT); ok {
		return strings.Join(txt.Txt, "")
	}
	return strings.TrimSuffix(strings.TrimPrefix(rr.String(), rr.Header().String()), ".")
}

// recordMatches reports whether a record's text is the expected one. For an MX or SRV record, the
// host name alone is enough.
func (p prober) recordMatches(got, expected string) bool {
	if p.recordType == dns.TypeTXT {
		return got == expected
	}
	if a, err := netip.ParseAddr(expected); err == nil {
		expected = a.String()
	}
	return strings.HasSuffix(strings.ToLower(" "+got), strings.ToLower(" "+strings.TrimSuffix(expected, ".")))
}

// sendQuery sends the question and waits for its answer, ignoring any other packet. Over UDP it
// resends the question until ctx ends.
func (p prober) sendQuery(ctx context.Context, network string) (*dns.Msg, error) {
	socket, err := p.Dialer.DialContext(ctx, network, p.Target.Address())
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	stop := context.AfterFunc(ctx, func() { socket.Close() })
	defer stop()

	conn := &dns.Conn{Conn: socket, UDPSize: maxDatagram}
	question := new(dns.Msg).SetQuestion(p.queryName, p.recordType)
	gotOtherPacket := false
	// Start as if an earlier attempt had timed out, so that the first round sends the question.
	for err = os.ErrDeadlineExceeded; ctx.Err() == nil; {
		if errors.Is(err, os.ErrDeadlineExceeded) {
			if err := conn.WriteMsg(question); err != nil {
				return nil, cmp.Or(ctx.Err(), err)
			}
			if network == "udp" {
				_ = conn.SetReadDeadline(time.Now().Add(resendAfter)) // this fails only once ctx has ended
			}
		}

		var answer *dns.Msg
		switch answer, err = conn.ReadMsg(); {
		// This is the answer. A truncated answer counts even if it cannot be parsed, since Poll
		// then asks again over TCP.
		case answer != nil && (err == nil || answer.Truncated) && answer.Response && answer.Id == question.Id:
			return answer, nil
		// The wait has timed out, or ctx has ended. The loop then sends the question again, or
		// ends.
		case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, net.ErrClosed):
		case answer != nil, errors.Is(err, dns.ErrShortRead):
			gotOtherPacket = true
		default:
			return nil, err
		}
	}

	if gotOtherPacket {
		return nil, fmt.Errorf("what %s answers is not DNS", p.Target.Address())
	}
	return nil, ctx.Err()
}
