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
	// maxTimeouts is how often in a row a request may go unanswered.
	maxTimeouts = 4
	// maxFailures is how many values the agent may fail on in one poll. Each of them is skipped.
	maxFailures = 20
)

// These errors say why a request has failed.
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

	snmp         *gosnmp.GoSNMP
	replyWait    time.Duration // for one reply
	failures     int           // how many values have been skipped; see maxFailures
	bulkAnswered bool
}

// New returns a client that uses conn, with the version and credentials of config. The caller
// closes conn. wait is how long the client waits for one reply.
func New(ctx context.Context, conn net.Conn, config *gosnmp.GoSNMP, wait time.Duration) (*Client, error) {
	remote, err := netip.ParseAddrPort(conn.RemoteAddr().String())
	if err != nil {
		return nil, err
	}
	// gosnmp takes no dialer, and only Connect prepares its buffer. So Connect opens a socket to
	// the address of conn, and that socket is replaced before anything is sent.
	config.Context = ctx
	config.Target = remote.Addr().String()
	config.Port = remote.Port()
	if err := config.Connect(); err != nil {
		return nil, err
	}
	config.Conn.Close()
	config.Conn = mendingConn{conn}
	return &Client{Batch: UsualBatch, snmp: config, replyWait: wait}, nil
}

// Greet asks for one scalar up to three times, and waits as long as wait for each reply. Any reply
// that the credentials allow is a success, even one without a value.
func (c *Client) Greet(ctx context.Context, oid string, wait time.Duration) (Value, error) {
	c.snmp.Context = ctx
	c.snmp.Timeout = wait
	c.snmp.Retries = 2
	reply, err := checkReply(c.snmp.Get([]string{oid}))
	if err != nil || reply.Error != gosnmp.NoError || reply.Variables[0].Name != oid {
		return Value{}, err
	}
	return valueOf(reply.Variables[0]), nil
}

// ask sends a request for as many of the first oids as fit a batch, and repeats it with smaller
// batches until it is answered. asked is how many OIDs the answered request had. The values of a
// GETBULK cycle through the successors of these OIDs.
//
// skip is -1 unless there are no values because of one OID, and is then its position. With a nil
// error, the agent lacks that OID and says so in the way of SNMPv1. With an error, it fails on it.
func (c *Client) ask(ctx context.Context, request gosnmp.PDUType, oids []string) (values []gosnmp.SnmpPDU, asked, skip int, err error) {
	c.snmp.Context = ctx
	c.snmp.Timeout = c.replyWait
	c.snmp.Retries = 0
	batch := c.Batch
	batchToKeep := c.Batch
	timeouts := 0
	for {
		asked = min(len(oids), batch)
		size := asked
		var reply *gosnmp.SnmpPacket
		switch repetitions := batch / asked; {
		case request == gosnmp.GetRequest:
			reply, err = checkReply(c.snmp.Get(oids[:asked]))
		case request == gosnmp.GetBulkRequest && repetitions > 1 && c.snmp.Version != gosnmp.Version1 && !c.NoBulk:
			size *= repetitions
			reply, err = checkReply(c.snmp.GetBulk(oids[:asked], 0, uint32(repetitions)))
			if err == nil {
				c.bulkAnswered = true
			}
		default:
			reply, err = checkReply(c.snmp.GetNext(oids[:asked]))
			bulkIgnored := request == gosnmp.GetBulkRequest && timeouts > 1 && !c.bulkAnswered
			if err == nil && bulkIgnored {
				c.NoBulk = true
			}
		}
		switch {
		case err != nil:
		case reply.Error == gosnmp.NoError:
			c.Batch = batchToKeep
			return reply.Variables[:min(size, len(reply.Variables))], asked, -1, nil
		case reply.Error == gosnmp.NoSuchName && (size == 1 || reply.ErrorIndex >= 1 && int(reply.ErrorIndex) <= size):
			c.Batch = batchToKeep
			return nil, asked, max(int(reply.ErrorIndex)-1, 0) % asked, nil
		default:
			err = fmt.Errorf("the agent answers with the error %s", reply.Error)
		}
		timedOut := errors.Is(err, ErrTimeout)
		if timedOut {
			timeouts++
		}
		switch {
		case timeouts == maxTimeouts, hasEnded(ctx):
			return nil, 0, -1, ErrTimeout
		case !timedOut && size == 1 && c.failures < maxFailures:
			c.failures++
			return nil, 1, 0, err
		case !timedOut && size == 1:
			return nil, 0, -1, err
		}
		batch = max(size/max(2, timeouts*timeouts+1), 1) // after timeouts: 60, 30, 6, 1
		tooBig := reply != nil && reply.Error == gosnmp.TooBig
		if timedOut || tooBig { // other errors are about one value, so the next request may be large again
			batchToKeep = batch
		}
	}
}

// hasEnded reports whether ctx is cancelled or past its deadline. It reads the clock, since the
// context's timer may fire after the socket's.
func hasEnded(ctx context.Context) bool {
	if ctx.Err() != nil {
		return true
	}
	deadline, ok := ctx.Deadline()
	return ok && !time.Now().Before(deadline)
}

// checkReply returns a reply that can be used, or an error in words for people. The errors of
// gosnmp may quote the reply, and with it the community.
func checkReply(reply *gosnmp.SnmpPacket, err error) (*gosnmp.SnmpPacket, error) {
	isAny := func(targets ...error) bool {
		for _, target := range targets {
			if errors.Is(err, target) {
				return true
			}
		}
		return false
	}
	var errno syscall.Errno
	switch {
	case err == nil && reply.Error == gosnmp.AuthorizationError, isAny(gosnmp.ErrUnknownSecurityLevel, gosnmp.ErrUnknownReportPDU):
		return nil, errDenied
	case err == nil && reply.PDUType == gosnmp.GetResponse && (reply.Error != gosnmp.NoError || len(reply.Variables) > 0):
		return reply, nil
	case isAny(gosnmp.ErrMaxRetriesExceeded, context.DeadlineExceeded, context.Canceled, os.ErrDeadlineExceeded, net.ErrClosed):
		return nil, ErrTimeout
	case errors.As(err, &errno):
		return nil, errno
	case isAny(gosnmp.ErrUnknownUsername, gosnmp.ErrWrongDigest), err != nil && strings.Contains(err.Error(), "not authentic"):
		return nil, errLogin
	case isAny(gosnmp.ErrDecryption):
		return nil, errPrivacy
	case isAny(gosnmp.ErrNotInTimeWindow, gosnmp.ErrUnknownEngineID):
		return nil, fmt.Errorf("the agent refuses the SNMPv3 request: %w", err)
	}
	return nil, errMalformed
}

// askAll sends requests until every OID has had its answer, and calls answer with each value and
// its position in oids. It skips an OID on which the agent fails, and returns the first such error
// at the end.
func (c *Client) askAll(ctx context.Context, request gosnmp.PDUType, oids []string, answer func(i int, pdu gosnmp.SnmpPDU)) (firstErr error) {
	pending := append([]string(nil), oids...)
	positions := make([]int, len(oids)) // of each pending OID in oids
	for i := range positions {
		positions[i] = i
	}
	for len(pending) > 0 {
		values, _, skip, err := c.ask(ctx, request, pending)
		if err != nil && skip < 0 {
			return err
		}
		firstErr = cmp.Or(firstErr, err)
		if skip >= 0 { // close the gap, so that dropping the first element below drops the skipped OID
			copy(pending[1:], pending[:skip])
			copy(positions[1:], positions[:skip])
		}
		for i, pdu := range values {
			answer(positions[i], pdu)
		}
		done := max(len(values), 1)
		pending = pending[done:]
		positions = positions[done:]
	}
	return firstErr
}

// Get returns one Value for each OID, even together with an error. A value that was not read does
// not exist.
func (c *Client) Get(ctx context.Context, oids ...string) ([]Value, error) {
	values := make([]Value, len(oids))
	err := c.askAll(ctx, gosnmp.GetRequest, oids, func(i int, pdu gosnmp.SnmpPDU) {
		if pdu.Name == oids[i] {
			values[i] = valueOf(pdu)
		}
	})
	return values, err
}

// Find looks for a value at or below each of oids. It maps each OID that has one to the OID of that
// value.
func (c *Client) Find(ctx context.Context, oids ...string) (map[string]string, error) {
	found := map[string]string{}
	err := c.askAll(ctx, gosnmp.GetNextRequest, oids, func(i int, pdu gosnmp.SnmpPDU) {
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
