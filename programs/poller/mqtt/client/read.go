package client

import (
	"encoding/binary"
	"io"

	"github.com/mochi-mqtt/server/v2/packets"
)

// maxControlBytes bounds the size of every incoming packet other than PUBLISH.
const maxControlBytes = 64 << 10

// Message is a published message that the client has received.
type Message struct {
	Topic, Payload string
	// Retained means that the broker had stored the message before the subscription, so it can be
	// of any age.
	Retained bool
	// TooLarge means that the payload was over the Receiver's limit and was skipped.
	TooLarge bool
}

// Receiver receives the messages of a connection, one at a time. Its methods run on the goroutine
// that reads the connection, so they must not wait for a call on the Client.
type Receiver interface {
	// Limit returns the size in bytes of the largest payload that the client should read on a
	// topic.
	Limit(topic string) int
	Receive(Message)
}

// readPackets reads and dispatches packets until the connection ends.
func (c *Client) readPackets(receiver Receiver) error {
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
	p := c.newPacket(0)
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

// readLength reads a length that is encoded as MQTT's variable byte integer.
func (c *Client) readLength() (length, bytesRead int, _ error) {
	for bytesRead < 4 {
		b, err := c.in.ReadByte()
		if err != nil {
			return 0, 0, err
		}
		length |= int(b&0x7f) << (7 * bytesRead)
		bytesRead++
		if b < 0x80 {
			return length, bytesRead, nil
		}
	}
	return 0, 0, ErrProtocol
}

func (c *Client) readBody(p packets.Packet) ([]byte, error) {
	if p.FixedHeader.Remaining > maxControlBytes {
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
	topicLength, err := c.readBytes(2)
	if err != nil {
		return err
	}
	topic, err := c.readBytes(int(binary.BigEndian.Uint16(topicLength)))
	if err != nil {
		return err
	}

	// The payload is the rest of the packet after the topic and, in version 5, the properties.
	payloadSize := h.Remaining - 2 - len(topic)
	toSkip := 0
	if c.version == Version5 {
		var lengthSize int
		if toSkip, lengthSize, err = c.readLength(); err != nil { // the properties' length
			return err
		}
		payloadSize -= lengthSize + toSkip
	}
	// A higher QoS is an error, because all subscriptions are at QoS 0.
	if payloadSize < 0 || h.Qos > 0 {
		return ErrProtocol
	}

	m := Message{Topic: string(topic), Retained: h.Retain}
	m.TooLarge = payloadSize > receiver.Limit(m.Topic)
	if m.TooLarge {
		toSkip += payloadSize
		payloadSize = 0
	}
	if _, err := c.in.Discard(toSkip); err != nil {
		return err
	}

	payload, err := c.readBytes(payloadSize)
	if err != nil {
		return err
	}
	m.Payload = string(payload)
	receiver.Receive(m)
	return nil
}

// readAnswer reads the rest of a packet other than PUBLISH. It passes the reason codes of an
// acknowledgement to the request that waits for them.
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
		return errorForCode(append(body, 0)[0]) // a DISCONNECT without a body has the code 0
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

	if answer := c.releaseRequest(p.PacketID); answer != nil {
		answer <- p.ReasonCodes
	}
	return nil
}
