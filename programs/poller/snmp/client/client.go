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

// DefaultBatchSize is how many values a request asks for at first. That many counters fit into one
// Ethernet frame, and agents truncate a longer reply themselves.
const DefaultBatchSize = 60

const (
	// maxTimeouts is how often in a row a request may go unanswered.
	maxTimeouts = 4
	// maxSkipped is how many values the client skips in one poll because the agent fails on them.
	maxSkipped = 20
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
	// BatchSize is how many values a request asks for. The client lowers it when the agent cannot
	// cope.
	BatchSize int
	// NoBulk is set once the agent has ignored GETBULK and answered GETNEXT in its place.
	NoBulk bool

	snmp         *gosnmp.GoSNMP
	replyTimeout time.Duration
	skipped      int // the number of skipped values; see maxSkipped
	// bulkAnswered is set once the agent has answered a GETBULK.
	bulkAnswered bool
}

// New returns a client that uses conn, with the version and credentials of config. The caller
// closes conn. replyTimeout is how long the client waits for one reply.
func New(ctx context.Context, conn net.Conn, config *gosnmp.GoSNMP, replyTimeout time.Duration) (*Client, error) {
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

	return &Client{BatchSize: DefaultBatchSize, snmp: config, replyTimeout: replyTimeout}, nil
}

// Greet checks that the agent answers, by asking for one scalar. It tries up to three times, and
// waits for timeout each time. Any reply that the credentials allow is a success, even a reply
// without a value.
func (c *Client) Greet(ctx context.Context, oid string, timeout time.Duration) (Value, error) {
	c.snmp.Context = ctx
	c.snmp.Timeout = timeout
	c.snmp.Retries = 2

	reply, err := checkReply(c.snmp.Get([]string{oid}))
	if err != nil || reply.Error != gosnmp.NoError || reply.Variables[0].Name != oid {
		return Value{}, err
	}
	return newValue(reply.Variables[0]), nil
}

// sendBatch sends a request for as many of the leading oids as fit into a batch, and repeats the
// request with smaller batches until the agent answers. oidCount is how many OIDs the answered
// request had. The values of a GETBULK cycle through the successors of those OIDs.
//
// skipIndex is normally -1. If a single OID is the reason why there are no values, skipIndex is the
// position of that OID in oids. In that case, a nil error means that the agent lacks the OID and
// has said so with SNMPv1's noSuchName, and a non-nil error means that the agent fails on the OID.
func (c *Client) sendBatch(ctx context.Context, pduType gosnmp.PDUType, oids []string) (values []gosnmp.SnmpPDU, oidCount, skipIndex int, err error) {
	c.snmp.Context = ctx
	c.snmp.Timeout = c.replyTimeout
	c.snmp.Retries = 0

	batchSize := c.BatchSize
	// nextBatchSize becomes the client's batch size once the agent answers.
	nextBatchSize := c.BatchSize
	timeouts := 0
	for {
		oidCount = min(len(oids), batchSize)
		valueCount := oidCount
		var reply *gosnmp.SnmpPacket
		switch repetitions := batchSize / oidCount; {
		case pduType == gosnmp.GetRequest:
			reply, err = checkReply(c.snmp.Get(oids[:oidCount]))
		case pduType == gosnmp.GetBulkRequest && repetitions > 1 && c.snmp.Version != gosnmp.Version1 && !c.NoBulk:
			valueCount *= repetitions
			reply, err = checkReply(c.snmp.GetBulk(oids[:oidCount], 0, uint32(repetitions)))
			if err == nil {
				c.bulkAnswered = true
			}
		default:
			reply, err = checkReply(c.snmp.GetNext(oids[:oidCount]))
			// If GETNEXT is answered after repeated timeouts, and no GETBULK has ever been
			// answered, the agent ignores GETBULK.
			bulkIgnored := pduType == gosnmp.GetBulkRequest && timeouts > 1 && !c.bulkAnswered
			if err == nil && bulkIgnored {
				c.NoBulk = true
			}
		}

		// Return if the reply has values, or says which OID the agent lacks.
		switch {
		case err != nil:
		case reply.Error == gosnmp.NoError:
			c.BatchSize = nextBatchSize
			return reply.Variables[:min(valueCount, len(reply.Variables))], oidCount, -1, nil
		case reply.Error == gosnmp.NoSuchName && (valueCount == 1 || reply.ErrorIndex >= 1 && int(reply.ErrorIndex) <= valueCount):
			c.BatchSize = nextBatchSize
			return nil, oidCount, max(int(reply.ErrorIndex)-1, 0) % oidCount, nil
		default:
			err = fmt.Errorf("the agent answers with the error %s", reply.Error)
		}

		// The request has failed. Give up, skip the failing OID, or try again with a smaller batch.
		timedOut := errors.Is(err, ErrTimeout)
		if timedOut {
			timeouts++
		}
		switch {
		case timeouts == maxTimeouts, hasEnded(ctx):
			return nil, 0, -1, ErrTimeout
		case !timedOut && valueCount == 1 && c.skipped < maxSkipped:
			c.skipped++
			return nil, 1, 0, err
		case !timedOut && valueCount == 1:
			return nil, 0, -1, err
		}

		batchSize = max(valueCount/max(2, timeouts*timeouts+1), 1) // after timeouts: 60, 30, 6, 1
		tooBig := reply != nil && reply.Error == gosnmp.TooBig
		// Only these two errors lower the batch size for later requests. Other errors concern a
		// single value.
		if timedOut || tooBig {
			nextBatchSize = batchSize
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

// checkReply returns the reply if it is usable, and otherwise an error that is worded for people.
// It hides gosnmp's own errors where they might quote the reply, and with it the community.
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

// requestAll sends requests until every OID has been answered, and calls onValue with each value
// and its position in oids. It skips an OID on which the agent fails, and returns the first such
// error at the end.
func (c *Client) requestAll(ctx context.Context, pduType gosnmp.PDUType, oids []string, onValue func(i int, pdu gosnmp.SnmpPDU)) (firstErr error) {
	pending := append([]string(nil), oids...)
	positions := make([]int, len(oids)) // the position in oids of each pending OID
	for i := range positions {
		positions[i] = i
	}

	for len(pending) > 0 {
		values, _, skipIndex, err := c.sendBatch(ctx, pduType, pending)
		if err != nil && skipIndex < 0 {
			return err
		}
		firstErr = cmp.Or(firstErr, err)

		// Shift the earlier OIDs right, over the skipped one. The first element is then a
		// duplicate, which is dropped below.
		if skipIndex >= 0 {
			copy(pending[1:], pending[:skipIndex])
			copy(positions[1:], positions[:skipIndex])
		}
		for i, pdu := range values {
			onValue(positions[i], pdu)
		}

		done := max(len(values), 1)
		pending = pending[done:]
		positions = positions[done:]
	}
	return firstErr
}

// Get returns one Value for each OID, even if it also returns an error. Exists reports false for a
// value that was not read.
func (c *Client) Get(ctx context.Context, oids ...string) ([]Value, error) {
	values := make([]Value, len(oids))
	err := c.requestAll(ctx, gosnmp.GetRequest, oids, func(i int, pdu gosnmp.SnmpPDU) {
		if pdu.Name == oids[i] {
			values[i] = newValue(pdu)
		}
	})
	return values, err
}

// Find looks for a value at or below each of oids. The result maps each OID for which it finds a
// value to the OID of that value.
func (c *Client) Find(ctx context.Context, oids ...string) (map[string]string, error) {
	found := map[string]string{}
	err := c.requestAll(ctx, gosnmp.GetNextRequest, oids, func(i int, pdu gosnmp.SnmpPDU) {
		if _, below := Below(pdu.Name, oids[i]); below && pdu.Type != gosnmp.EndOfMibView {
			found[oids[i]] = pdu.Name
		}
	})
	if err != nil {
		return found, err
	}

	// GETNEXT finds only the values below an OID, so try the remaining OIDs with GET.
	var notFound []string
	for _, oid := range oids {
		if found[oid] == "" {
			notFound = append(notFound, oid)
		}
	}
	values, err := c.Get(ctx, notFound...)
	for i, v := range values {
		if v.Exists() {
			found[notFound[i]] = notFound[i]
		}
	}
	return found, err
}
