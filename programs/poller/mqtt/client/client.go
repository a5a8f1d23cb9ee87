package client

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"
	"golang.org/x/sync/errgroup"

	"warren/internal/retry"
)

// These errors mean that a message has certainly reached nobody. After any other error, the message
// may have been delivered.
var (
	ErrNotSent       = errors.New("the message was not sent")
	ErrNoSubscribers = errors.New("nobody is subscribed to the topic")
	ErrRefused       = errors.New("the broker refuses the message")
)

// Client is a connection that is logged in. Its methods may be called from any goroutine.
type Client struct {
	conn      net.Conn
	in        *bufio.Reader
	version   byte
	keepAlive time.Duration
	// qos is the level for publishing. It is 1, unless the broker allows only 0.
	qos byte
	// maxPacketBytes is the broker's limit for a packet, or 0 if it has none.
	maxPacketBytes int
	// retainAvailable is true if the broker accepts retained messages.
	retainAvailable bool
	// pong is signalled when the broker answers a ping.
	pong chan struct{}
	// inFlight is a semaphore that holds one value for each request that waits for its answer.
	inFlight chan struct{}
	readDone chan struct{} // closed when reading has ended

	mu     sync.Mutex
	lastID uint16
	// pending maps a request's packet ID to the channel that receives the answer's reason codes.
	pending map[uint16]chan []byte
}

// Version returns "5" or "3.1.1".
func (c *Client) Version() string {
	if c.version == Version5 {
		return "5"
	}
	return "3.1.1"
}

// Run passes messages to receiver and sends pings until ctx or the connection ends. It then closes
// the connection.
func (c *Client) Run(ctx context.Context, receiver Receiver) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer close(c.readDone)
		return c.readPackets(receiver)
	})

	g.Go(func() error {
		defer c.conn.Close()
		ping := c.newPacket(packets.Pingreq)
		disconnect := c.newPacket(packets.Disconnect)
		for retry.Pause(ctx, c.keepAlive/3) {
			if err := c.writePacket(ping.PingreqEncode); err != nil {
				return err
			}
		}

		// Disconnect cleanly, but wait no longer than a second for the write.
		closeTimer := time.AfterFunc(time.Second, func() { c.conn.Close() })
		defer closeTimer.Stop()
		return c.writePacket(disconnect.DisconnectEncode)
	})

	return g.Wait()
}

// Subscribe subscribes to filters, and returns the filters that the broker refuses.
func (c *Client) Subscribe(ctx context.Context, filters []string) (refused []string, _ error) {
	p := c.newPacket(packets.Subscribe)
	p.FixedHeader.Qos = 1 // MQTT requires these flags for SUBSCRIBE
	for _, filter := range filters {
		p.Filters = append(p.Filters, packets.Subscription{Filter: filter})
	}

	codes, err := c.requestWithRetries(ctx, &p, p.SubscribeEncode)
	if err != nil {
		return nil, err
	}

	for i, filter := range filters {
		// Reason codes from 0x80 on are failures.
		if i >= len(codes) || codes[i] >= 0x80 {
			refused = append(refused, filter)
		}
	}
	return refused, nil
}

// Unsubscribe ends a subscription.
func (c *Client) Unsubscribe(ctx context.Context, filter string) error {
	p := c.newPacket(packets.Unsubscribe)
	p.FixedHeader.Qos = 1 // MQTT requires these flags for UNSUBSCRIBE
	p.Filters = packets.Subscriptions{{Filter: filter}}
	_, err := c.requestWithRetries(ctx, &p, p.UnsubscribeEncode)
	return err
}

// requestWithRetries sends a request, and repeats it for about a minute while there is no answer.
// Mosquitto drops even its own answers while too many messages are queued for the connection.
func (c *Client) requestWithRetries(ctx context.Context, p *packets.Packet, encode func(*bytes.Buffer) error) ([]byte, error) {
	for timeout := 2 * time.Second; timeout < time.Minute; timeout *= 2 {
		attemptCtx, cancel := context.WithTimeout(ctx, timeout)
		codes, err := c.sendRequest(attemptCtx, p, encode)
		timedOut := attemptCtx.Err() != nil && ctx.Err() == nil
		cancel()
		if err == nil || !timedOut {
			return codes, err
		}
	}
	return nil, context.DeadlineExceeded
}

// Flush returns once the broker has answered a ping. By then Mosquitto has sent the retained
// messages of all confirmed subscriptions, and the Receiver has received them. Calls must not
// overlap.
func (c *Client) Flush(ctx context.Context) error {
	// Discard the answer to an earlier ping.
	select {
	case <-c.pong:
	default:
	}

	ping := c.newPacket(packets.Pingreq)
	for {
		if err := c.writePacket(ping.PingreqEncode); err != nil {
			return err
		}
		select {
		case <-c.pong:
			return nil
		case <-c.readDone:
			return net.ErrClosed
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second): // the answer may have been dropped
		}
	}
}

// Publish sends a message, and returns once the broker has accepted it. Only a broker that speaks
// version 5 reports that it has dropped a message. retain is ignored if the broker does not accept
// retained messages.
func (c *Client) Publish(ctx context.Context, topic, payload string, retain bool) error {
	p := c.newPacket(packets.Publish)
	p.FixedHeader.Retain = retain && c.retainAvailable
	p.FixedHeader.Qos = c.qos
	p.TopicName = topic
	p.Payload = []byte(payload)

	switch {
	case !ValidTopic(topic):
		return fmt.Errorf("%w: its topic is not valid", ErrRefused)
	// The 10 bytes allow for the packet's headers.
	case c.maxPacketBytes > 0 && len(topic)+len(payload)+10 > c.maxPacketBytes:
		return fmt.Errorf("%w: it takes at most %d bytes", ErrRefused, c.maxPacketBytes)
	case c.qos == 0:
		return c.writePacket(p.PublishEncode)
	}

	codes, err := c.sendRequest(ctx, &p, p.PublishEncode)
	switch {
	case err != nil:
		return err
	// MQTT 5 calls this code "No matching subscribers".
	case codes[0] == 0x10:
		return ErrNoSubscribers
	// MQTT 5 calls this code "Not authorized".
	case codes[0] == 0x87:
		return fmt.Errorf("%w: let the user publish on the topics of commands", ErrRefused)
	case codes[0] >= 0x80:
		return fmt.Errorf("%w with the reason code 0x%02x", ErrRefused, codes[0])
	}
	return nil
}

// sendRequest gives p a packet ID, sends it, and waits for the answer's reason codes.
func (c *Client) sendRequest(ctx context.Context, p *packets.Packet, encode func(*bytes.Buffer) error) ([]byte, error) {
	select {
	case c.inFlight <- struct{}{}:
	case <-c.readDone:
		return nil, ErrNotSent
	case <-ctx.Done():
		return nil, ErrNotSent
	}

	answer := make(chan []byte, 1)
	p.PacketID = c.registerRequest(answer)
	// After a failed write the request is certainly unsent, because a broker never forwards a
	// partial packet.
	if ctx.Err() != nil || c.writePacket(encode) != nil {
		c.releaseRequest(p.PacketID)
		return nil, ErrNotSent
	}

	select {
	case codes := <-answer:
		return codes, nil
	case <-ctx.Done():
		// The broker may have dropped its answer, which must not use up a place in c.inFlight.
		c.releaseRequest(p.PacketID)
		return nil, errors.New("the broker has not confirmed the message in time")
	case <-c.readDone:
		if len(answer) > 0 {
			return <-answer, nil
		}
		return nil, errors.New("the connection ended before the broker had confirmed the message")
	}
}

// registerRequest allocates a packet ID for a request. The reason codes of the request's answer
// will be sent to the given channel.
func (c *Client) registerRequest(answer chan []byte) uint16 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastID++
	for c.lastID == 0 || c.pending[c.lastID] != nil {
		c.lastID++
	}
	c.pending[c.lastID] = answer
	return c.lastID
}

// releaseRequest frees a request's packet ID and its place in c.inFlight. It returns the request's
// answer channel, or nil if there is no such request.
func (c *Client) releaseRequest(id uint16) chan []byte {
	c.mu.Lock()
	answer := c.pending[id]
	delete(c.pending, id)
	c.mu.Unlock()

	if answer != nil {
		<-c.inFlight
	}
	return answer
}

func (c *Client) newPacket(packetType byte) packets.Packet {
	return packets.Packet{FixedHeader: packets.FixedHeader{Type: packetType}, ProtocolVersion: c.version}
}

// writePacket encodes a packet and sends it in a single Write, so that packets from different
// goroutines do not interleave. It closes the connection after an error.
func (c *Client) writePacket(encode func(*bytes.Buffer) error) error {
	var b bytes.Buffer
	err := errors.Join(encode(&b), c.conn.SetWriteDeadline(time.Now().Add(keepAlive)))
	if err == nil {
		_, err = c.conn.Write(b.Bytes())
	}
	if err != nil {
		c.conn.Close()
	}
	return err
}
