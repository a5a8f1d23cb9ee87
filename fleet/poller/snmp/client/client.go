package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/gosnmp/gosnmp"
)

// UsualBatch is how many values one request asks for. That many counters fit into one
// Ethernet frame, and agents cut a longer reply short themselves.
const UsualBatch = 60

const (
	// maxSilences is how often in a row a request may go unanswered.
	maxSilences = 4
	// maxFailures is how many single values that an agent fails on are skipped in one poll.
	maxFailures = 20
)

// Why a request has failed.
var (
	ErrTimeout   = errors.New("timeout: the agent is too slow or does not answer; a longer --timeout may help")
	errMalformed = errors.New("the agent's reply is malformed")
	errLogin     = errors.New("authentication failed: wrong user name, password or --auth protocol")
	errPrivacy   = errors.New("decryption failed: wrong privacy password or --privacy protocol")
	errDenied    = errors.New("access denied: the agent does not let this user read with this --auth, --privacy and --context")
)

// Client talks to one agent during one poll. A client that is kept for longer fails once an
// SNMPv3 agent has lost its engine state.
type Client struct {
	// Batch is how many values a request asks for. It falls when the agent cannot cope.
	Batch int
	// NoBulk is set once the agent has ignored GETBULK and answered GETNEXT in its place.
	NoBulk bool

	snmp     *gosnmp.GoSNMP
	wait     time.Duration
	failures int
	bulked   bool // a GETBULK has been answered
}

// New uses conn, which the caller closes, with the version and credentials of config. wait is
// how long it waits for one reply.
func New(ctx context.Context, conn net.Conn, config *gosnmp.GoSNMP, wait time.Duration) (*Client, error) {
	remote, err := netip.ParseAddrPort(conn.RemoteAddr().String())
	if err != nil {
		return nil, err
	}
	// gosnmp takes no dialer, and only Connect prepares its buffer. The socket that it opens,
	// to the address that conn has, is replaced before anything is sent.
	config.Context = ctx
	config.Target = remote.Addr().String()
	config.Port = remote.Port()
	if err := config.Connect(); err != nil {
		return nil, err
	}
	config.Conn.Close()
	config.Conn = mending{conn}
	return &Client{Batch: UsualBatch, snmp: config, wait: wait}, nil
}

// Greet asks for one scalar three times, waiting for each reply as long as given. Any reply
// that the credentials allow is a success, also one without a value.
func (c *Client) Greet(ctx context.Context, oid string, wait time.Duration) (Value, error) {
	c.snmp.Context = ctx
	c.snmp.Timeout = wait
	c.snmp.Retries = 2
	reply, err := checked(c.snmp.Get([]string{oid}))
	if err != nil || reply.Error != gosnmp.NoError || reply.Variables[0].Name != oid {
		return Value{}, err
	}
	return valueOf(reply.Variables[0]), nil
}

// ask sends one request for the first of oids, and says for how many. The reply to a GETBULK
// goes on through their successors. In place of a reply, gone is the position of an OID
// that the agent lacks as SNMPv1 says it, or with an error one that it fails on; otherwise -1.
func (c *Client) ask(ctx context.Context, request gosnmp.PDUType, oids []string) (values []gosnmp.SnmpPDU, asked, gone int, err error) {
	c.snmp.Context = ctx
	c.snmp.Timeout = c.wait
	c.snmp.Retries = 0
	batch := c.Batch
	lasting := c.Batch
	silences := 0
	for {
		asked = min(len(oids), batch)
		size := asked
		var reply *gosnmp.SnmpPacket
		switch repetitions := batch / asked; {
		case request == gosnmp.GetRequest:
			reply, err = checked(c.snmp.Get(oids[:asked]))
		case request == gosnmp.GetBulkRequest && repetitions > 1 && c.snmp.Version != gosnmp.Version1 && !c.NoBulk:
			size *= repetitions
			reply, err = checked(c.snmp.GetBulk(oids[:asked], 0, uint32(repetitions)))
			c.bulked = c.bulked || err == nil
		default:
			reply, err = checked(c.snmp.GetNext(oids[:asked]))
			c.NoBulk = c.NoBulk || request == gosnmp.GetBulkRequest && err == nil && silences > 1 && !c.bulked
		}
		switch {
		case err != nil:
		case reply.Error == gosnmp.NoError:
			c.Batch = lasting
			return reply.Variables[:min(size, len(reply.Variables))], asked, -1, nil
		case reply.Error == gosnmp.NoSuchName && (size == 1 || reply.ErrorIndex >= 1 && int(reply.ErrorIndex) <= size):
			c.Batch = lasting
			return nil, asked, max(int(reply.ErrorIndex)-1, 0) % asked, nil
		default:
			err = fmt.Errorf("the agent answers with the error %s", reply.Error)
		}
		silent := errors.Is(err, ErrTimeout)
		if silent {
			silences++
		}
		switch {
		case silences == maxSilences, ended(ctx):
			return nil, 0, -1, ErrTimeout
		case !silent && size == 1 && c.failures < maxFailures:
			c.failures++
			return nil, 1, 0, err
		case !silent && size == 1:
			return nil, 0, -1, err
		}
		batch = max(size/max(2, silences*silences+1), 1)            // after timeouts: 60, 30, 6, 1
		if silent || reply != nil && reply.Error == gosnmp.TooBig { // other errors are about one value
			lasting = batch
		}
	}
}

// ended does not wait for the context's timer, which may fire after the socket's.
func ended(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && !time.Now().Before(deadline)
}

// checked puts gosnmp's errors into words for people. Its own may quote the reply, and with
// that the community.
func checked(reply *gosnmp.SnmpPacket, err error) (*gosnmp.SnmpPacket, error) {
	is := func(targets ...error) bool {
		for _, target := range targets {
			if errors.Is(err, target) {
				return true
			}
		}
		return false
	}
	var errno syscall.Errno
	switch {
	case err == nil && reply.Error == gosnmp.AuthorizationError, is(gosnmp.ErrUnknownSecurityLevel, gosnmp.ErrUnknownReportPDU):
		return nil, errDenied
	case err == nil && reply.PDUType == gosnmp.GetResponse && (reply.Error != gosnmp.NoError || len(reply.Variables) > 0):
		return reply, nil
	case is(gosnmp.ErrMaxRetriesExceeded, context.DeadlineExceeded, context.Canceled, os.ErrDeadlineExceeded, net.ErrClosed):
		return nil, ErrTimeout
	case errors.As(err, &errno):
		return nil, errno
	case is(gosnmp.ErrUnknownUsername, gosnmp.ErrWrongDigest), err != nil && strings.Contains(err.Error(), "not authentic"):
		return nil, errLogin
	case is(gosnmp.ErrDecryption):
		return nil, errPrivacy
	case is(gosnmp.ErrNotInTimeWindow, gosnmp.ErrUnknownEngineID):
		return nil, fmt.Errorf("the agent refuses the SNMPv3 request: %w", err)
	}
	return nil, errMalformed
}

// each sends requests until every OID has had its answer, which it passes on.
func (c *Client) each(ctx context.Context, request gosnmp.PDUType, oids []string, answer func(i int, pdu gosnmp.SnmpPDU)) (broken error) {
	left, places := append([]string(nil), oids...), make([]int, len(oids))
	for i := range places {
		places[i] = i
	}
	for len(left) > 0 {
		values, _, gone, err := c.ask(ctx, request, left)
		if err != nil && gone < 0 {
			return err
		}
		broken = cmp.Or(broken, err)
		if gone >= 0 {
			copy(left[1:], left[:gone])
			copy(places[1:], places[:gone])
		}
		for i, pdu := range values {
			answer(places[i], pdu)
		}
		done := max(len(values), 1)
		left, places = left[done:], places[done:]
	}
	return broken
}

// Get gives a value for each OID, also with an error.
func (c *Client) Get(ctx context.Context, oids ...string) ([]Value, error) {
	out := make([]Value, len(oids))
	return out, c.each(ctx, gosnmp.GetRequest, oids, func(i int, pdu gosnmp.SnmpPDU) {
		if pdu.Name == oids[i] {
			out[i] = valueOf(pdu)
		}
	})
}

// Find gives, by each of oids that the agent has a value at or below, the OID of such a value.
func (c *Client) Find(ctx context.Context, oids ...string) (map[string]string, error) {
	found := map[string]string{}
	err := c.each(ctx, gosnmp.GetNextRequest, oids, func(i int, pdu gosnmp.SnmpPDU) {
		if _, below := Below(pdu.Name, oids[i]); below && pdu.Type != gosnmp.EndOfMibView {
			found[oids[i]] = pdu.Name
		}
	})
	if err != nil {
		return found, err
	}
	var others []string
	for _, oid := range oids {
		if found[oid] == "" {
			others = append(others, oid)
		}
	}
	values, err := c.Get(ctx, others...)
	for i, v := range values {
		if v.Exists() {
			found[others[i]] = others[i]
		}
	}
	return found, err
}
