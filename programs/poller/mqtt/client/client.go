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

// These errors mean that a message has certainly reached nobody. After any other error it may have.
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
	qos       byte
	// maxPacket is the broker's limit for a packet in bytes, or 0.
	maxPacket int
	// retains means that the broker accepts retained messages.
	retains bool
	// pong is signalled by the answer to a ping.
	pong chan struct{}
	// slots holds a value for each request that waits for its answer.
	slots chan struct{}
	ended chan struct{} // closed when reading has ended

	mu      sync.Mutex
	lastID  uint16
	waiting map[uint16]chan []byte // by packet ID; each channel gets the reason codes of the answer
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
		defer close(c.ended)
		return c.read(receiver)
	})
	g.Go(func() error {
		defer c.conn.Close()
		ping := c.packet(packets.Pingreq)
		goodbye := c.packet(packets.Disconnect)
		for retry.Pause(ctx, c.keepAlive/3) {
			if err := c.write(ping.PingreqEncode); err != nil {
				return err
			}
		}
		giveUp := time.AfterFunc(time.Second, func() { c.conn.Close() })
		defer giveUp.Stop()
		return c.write(goodbye.DisconnectEncode)
	})
	return g.Wait()
}

// Subscribe subscribes to filters, and returns the ones that the broker refuses.
func (c *Client) Subscribe(ctx context.Context, filters []string) (refused []string, _ error) {
	p := c.packet(packets.Subscribe)
	p.FixedHeader.Qos = 1 // the flags that this type of packet has to have
	for _, filter := range filters {
		p.Filters = append(p.Filters, packets.Subscription{Filter: filter})
	}
	codes, err := c.requestWithRetries(ctx, &p, p.SubscribeEncode)
	if err != nil {
		return nil, err
	}
	for i, filter := range filters {
		if i >= len(codes) || codes[i] >= 0x80 {
			refused = append(refused, filter)
		}
	}
	return refused, nil
}

// Unsubscribe ends a subscription.
func (c *Client) Unsubscribe(ctx context.Context, filter string) error {
	p := c.packet(packets.Unsubscribe)
	p.FixedHeader.Qos = 1 // as for Subscribe
	p.Filters = packets.Subscriptions{{Filter: filter}}
	_, err := c.requestWithRetries(ctx, &p, p.UnsubscribeEncode)
	return err
}

// requestWithRetries repeats a request that is not answered, for about a minute. Mosquitto drops
// even its answers while too many messages wait for the connection.
func (c *Client) requestWithRetries(ctx context.Context, p *packets.Packet, encode func(*bytes.Buffer) error) ([]byte, error) {
	for timeout := 2 * time.Second; timeout < time.Minute; timeout *= 2 {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		p.PacketID = 0
		codes, err := c.request(attempt, p, encode)
		timedOut := attempt.Err() != nil && ctx.Err() == nil
		cancel()
		if err == nil || !timedOut {
			return codes, err
		}
		c.release(p.PacketID)
	}
	return nil, context.DeadlineExceeded
}

// Flush returns once the broker has answered a ping. By then Mosquitto has sent the retained
// messages of all confirmed subscriptions, and the Receiver has had them. Calls must not overlap.
func (c *Client) Flush(ctx context.Context) error {
	select {
	case <-c.pong:
	default:
	}
	ping := c.packet(packets.Pingreq)
	for {
		if err := c.write(ping.PingreqEncode); err != nil {
			return err
		}
		select {
		case <-c.pong:
			return nil
		case <-c.ended:
			return net.ErrClosed
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second): // the answer may have been dropped
		}
	}
}

// Publish returns once the broker has accepted a message. Only with version 5 does a broker say
// when it drops one. retain is ignored if the broker has said that it retains nothing.
func (c *Client) Publish(ctx context.Context, topic, payload string, retain bool) error {
	p := c.packet(packets.Publish)
	p.FixedHeader.Retain = retain && c.retains
	p.FixedHeader.Qos = c.qos
	p.TopicName = topic
	p.Payload = []byte(payload)
	switch {
	case !ValidTopic(topic):
		return fmt.Errorf("%w: its topic is not valid", ErrRefused)
	case c.maxPacket > 0 && len(topic)+len(payload)+10 > c.maxPacket:
		return fmt.Errorf("%w: it takes at most %d bytes", ErrRefused, c.maxPacket)
	case c.qos == 0:
		return c.write(p.PublishEncode)
	}
	codes, err := c.request(ctx, &p, p.PublishEncode)
	switch {
	case err != nil:
		return err
	case codes[0] == 0x10:
		return ErrNoSubscribers
	case codes[0] == 0x87:
		return fmt.Errorf("%w: let the user publish on the topics of commands", ErrRefused)
	case codes[0] >= 0x80:
		return fmt.Errorf("%w with the reason code 0x%02x", ErrRefused, codes[0])
	}
	return nil
}

// request gives a packet an ID, sends it, and waits for the reason codes of the answer.
func (c *Client) request(ctx context.Context, p *packets.Packet, encode func(*bytes.Buffer) error) ([]byte, error) {
	select {
	case c.slots <- struct{}{}:
	case <-c.ended:
		return nil, ErrNotSent
	case <-ctx.Done():
		return nil, ErrNotSent
	}
	answer := make(chan []byte, 1)
	p.PacketID = c.registerRequest(answer)
	if ctx.Err() != nil || c.write(encode) != nil { // a broker never passes on a packet that it has got only in part
		c.release(p.PacketID)
		return nil, ErrNotSent
	}
	select {
	case codes := <-answer:
		return codes, nil
	case <-ctx.Done():
		return nil, errors.New("the broker has not confirmed the message in time")
	case <-c.ended:
		if len(answer) > 0 {
			return <-answer, nil
		}
		return nil, errors.New("the connection ended before the broker had confirmed the message")
	}
}

// registerRequest returns a free packet ID, whose answer will be sent to the channel.
func (c *Client) registerRequest(answer chan []byte) uint16 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastID++
	for c.lastID == 0 || c.waiting[c.lastID] != nil {
		c.lastID++
	}
	c.waiting[c.lastID] = answer
	return c.lastID
}

// release frees the ID and the slot of a request, and returns its channel. It returns nil if there
// is no such request.
func (c *Client) release(id uint16) chan []byte {
	c.mu.Lock()
	answer := c.waiting[id]
	delete(c.waiting, id)
	c.mu.Unlock()
	if answer != nil {
		<-c.slots
	}
	return answer
}

func (c *Client) packet(kind byte) packets.Packet {
	return packets.Packet{FixedHeader: packets.FixedHeader{Type: kind}, ProtocolVersion: c.version}
}

// write sends a packet in one call, which connections do not interleave with other calls. It closes
// the connection after an error.
func (c *Client) write(encode func(*bytes.Buffer) error) error {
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
