package client

import (
	"encoding/binary"
	"io"

	"github.com/mochi-mqtt/server/v2/packets"
)

// maxControl bounds a packet other than a message, in bytes.
const maxControl = 64 << 10

// Message is what somebody has published.
type Message struct {
	Topic, Payload string
	// Retained means that the broker had stored the message before the subscription, so it can be
	// of any age.
	Retained bool
	// TooLarge means that the payload was skipped.
	TooLarge bool
}

// Receiver takes the messages of a connection, one at a time. It must not wait for the client.
type Receiver interface {
	// Limit returns the size in bytes of the largest payload that is read on a topic.
	Limit(topic string) int
	Receive(Message)
}

// read reads packets until the connection ends.
func (c *Client) read(receiver Receiver) error {
	for {
		p, err := c.readHeader()
		if err != nil {
			return err
		}
		if p.FixedHeader.Type == packets.Publish {
			err = c.readMessage(p.FixedHeader, receiver)
		} else {
			err = c.readAnswer(p)
		}
		if err != nil {
			return err
		}
	}
}

func (c *Client) readHeader() (packets.Packet, error) {
	p := c.packet(0)
	first, err := c.in.ReadByte()
	if err != nil {
		return p, err
	}
	if p.FixedHeader.Decode(first) != nil {
		return p, ErrProtocol
	}
	p.FixedHeader.Remaining, _, err = c.readLength()
	return p, err
}

// readLength reads a variable byte integer, and also returns how many bytes it took.
func (c *Client) readLength() (n, size int, _ error) {
	for size < 4 {
		b, err := c.in.ReadByte()
		if err != nil {
			return 0, 0, err
		}
		n |= int(b&0x7f) << (7 * size)
		size++
		if b < 0x80 {
			return n, size, nil
		}
	}
	return 0, 0, ErrProtocol
}

func (c *Client) readBody(p packets.Packet) ([]byte, error) {
	if p.FixedHeader.Remaining > maxControl {
		return nil, ErrProtocol
	}
	return c.readBytes(p.FixedHeader.Remaining)
}

func (c *Client) readBytes(n int) ([]byte, error) {
	b := make([]byte, n)
	_, err := io.ReadFull(c.in, b)
	return b, err
}

// readMessage reads the rest of a PUBLISH packet, and passes it to receiver. It skips the
// properties, and a payload that is too large.
func (c *Client) readMessage(h packets.FixedHeader, receiver Receiver) error {
	length, err := c.readBytes(2)
	if err != nil {
		return err
	}
	topic, err := c.readBytes(int(binary.BigEndian.Uint16(length)))
	if err != nil {
		return err
	}
	left := h.Remaining - 2 - len(topic)
	skipped := 0
	if c.version == Version5 {
		var size int
		if skipped, size, err = c.readLength(); err != nil { // of the properties
			return err
		}
		left -= size + skipped
	}
	if left < 0 || h.Qos > 0 {
		return ErrProtocol
	}
	m := Message{Topic: string(topic), Retained: h.Retain}
	m.TooLarge = left > receiver.Limit(m.Topic)
	if m.TooLarge {
		skipped += left
		left = 0
	}
	if _, err := c.in.Discard(skipped); err != nil {
		return err
	}
	payload, err := c.readBytes(left)
	if err != nil {
		return err
	}
	m.Payload = string(payload)
	receiver.Receive(m)
	return nil
}

// readAnswer passes the reason codes of an acknowledgement to the request that waits for them.
func (c *Client) readAnswer(p packets.Packet) error {
	body, err := c.readBody(p)
	if err != nil {
		return err
	}
	switch p.FixedHeader.Type {
	case packets.Pingresp:
		select {
		case c.pong <- struct{}{}:
		default:
		}
		return nil
	case packets.Disconnect:
		return refusal(append(body, 0)[0]) // a DISCONNECT without a body has the code 0
	case packets.Puback:
		err = p.PubackDecode(body)
		p.ReasonCodes = []byte{p.ReasonCode}
	case packets.Suback:
		err = p.SubackDecode(body)
	case packets.Unsuback:
		err = p.UnsubackDecode(body)
	default:
		return ErrProtocol
	}
	if err != nil {
		return ErrProtocol
	}
	if answer := c.release(p.PacketID); answer != nil {
		answer <- p.ReasonCodes
	}
	return nil
}
