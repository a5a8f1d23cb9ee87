package gossip

import (
	"errors"
	"fmt"
	"io"
	"math"
)

// A message of memberlist v0.7.0 is a type byte followed by a MessagePack map. This file has a
// strict decoder and an encoder for such messages. Only the following types are accepted.
const (
	kindPing         = 0
	kindIndirectPing = 1
	kindAck          = 2
	kindSuspect      = 3
	kindAlive        = 4
	kindDead         = 5
	kindPushPull     = 6
	kindCompound     = 7
	kindUser         = 8
	kindNack         = 11
	kindCRC          = 12
	kindError        = 13
	kindLabel        = 244
)

// These limit the number of fields in a message, and the bytes in a key and in a text value.
const (
	maxFields = 16
	maxKey    = 32
	maxText   = 1024
)

var errMalformed = errors.New("malformed")

// wireSource is a reader of MessagePack bytes.
type wireSource interface {
	io.Reader
	io.ByteReader
}

// message holds the fields of all message types. The type determines which of them are meaningful.
type message struct {
	seq, incarnation          uint32
	node, from, sourceNode    string
	addr, target, sourceAddr  []byte
	meta, versions, payload   []byte
	port, sourcePort          uint16
	state                     uint8
	nack, join                bool
	nodes, userState, userLen uint32
	failure                   string
}

// value is one MessagePack scalar.
type value struct {
	kind   byte // 'n' number, 't' text or bytes, 'f' flag, '0' nil
	number uint64
	text   []byte
}

// readMessage reads one map of scalars. It skips unknown fields, so that a later memberlist can add
// some. It refuses arrays, maps, floats, negative numbers and extensions, because no message has
// them.
func readMessage(r wireSource) (message, error) {
	var m message
	n, err := readMapLen(r)
	if err != nil {
		return m, err
	}

	for range n {
		key, err := readValue(r)
		if err != nil {
			return m, err
		}
		if key.kind != 't' || len(key.text) > maxKey {
			return m, fmt.Errorf("a key that is no text: %w", errMalformed)
		}

		v, err := readValue(r)
		if err != nil {
			return m, err
		}
		if !m.setField(string(key.text), v) {
			return m, fmt.Errorf("field %q: %w", key.text, errMalformed)
		}
	}
	return m, nil
}

// setField stores v in the field named key, and returns false if v has the wrong type or is out of
// range.
func (m *message) setField(key string, v value) bool {
	switch key {
	case "SeqNo":
		return v.toUint32(&m.seq)
	case "Incarnation":
		return v.toUint32(&m.incarnation)
	case "Node", "Name":
		return v.toText(&m.node)
	case "From":
		return v.toText(&m.from)
	case "SourceNode":
		return v.toText(&m.sourceNode)
	case "Addr":
		return v.toBytes(&m.addr)
	case "Target":
		return v.toBytes(&m.target)
	case "SourceAddr":
		return v.toBytes(&m.sourceAddr)
	case "Meta":
		return v.toBytes(&m.meta)
	case "Vsn":
		return v.toBytes(&m.versions)
	case "Payload":
		return v.toBytes(&m.payload)
	case "Port":
		return v.toUint16(&m.port)
	case "SourcePort":
		return v.toUint16(&m.sourcePort)
	case "State":
		var n uint32
		ok := v.toUint32(&n) && n <= math.MaxUint8
		m.state = uint8(n)
		return ok
	case "Nack":
		return v.toFlag(&m.nack)
	case "Join":
		return v.toFlag(&m.join)
	case "Nodes":
		return v.toUint32(&m.nodes)
	case "UserStateLen":
		return v.toUint32(&m.userState)
	case "UserMsgLen":
		return v.toUint32(&m.userLen)
	case "Error":
		return v.toText(&m.failure)
	}
	return true
}

func (v value) toUint32(to *uint32) bool {
	*to = uint32(v.number)
	return v.kind == '0' || (v.kind == 'n' && v.number <= math.MaxUint32)
}

func (v value) toUint16(to *uint16) bool {
	*to = uint16(v.number)
	return v.kind == '0' || (v.kind == 'n' && v.number <= math.MaxUint16)
}

func (v value) toBytes(to *[]byte) bool {
	*to = v.text
	return v.kind == '0' || v.kind == 't'
}

func (v value) toText(to *string) bool {
	*to = string(v.text)
	return v.kind == '0' || v.kind == 't'
}

func (v value) toFlag(to *bool) bool {
	*to = v.number != 0
	return v.kind == '0' || v.kind == 'f'
}

func readMapLen(r wireSource) (uint64, error) {
	lead, err := r.ReadByte()
	if err != nil {
		return 0, err
	}

	n := uint64(lead & 0x0f)
	switch {
	case lead == 0xde: // map 16
		if n, err = readUint(r, 2); err != nil {
			return 0, err
		}
	case lead&0xf0 != 0x80: // not a fixmap either
		return 0, fmt.Errorf("no map: %w", errMalformed)
	}

	if n > maxFields {
		return 0, fmt.Errorf("%d fields: %w", n, errMalformed)
	}
	return n, nil
}

// readValue reads a scalar. It also accepts the forms of the old MessagePack specification, because
// memberlist writes bytes as raw text.
func readValue(r wireSource) (value, error) {
	lead, err := r.ReadByte()
	if err != nil {
		return value{}, err
	}

	switch {
	case lead < 0x80: // positive fixint
		return value{kind: 'n', number: uint64(lead)}, nil
	case lead&0xe0 == 0xa0: // fixstr
		return readText(r, uint64(lead&0x1f))
	}

	switch lead {
	case 0xc0: // nil
		return value{kind: '0'}, nil
	case 0xc2, 0xc3: // false, true
		return value{kind: 'f', number: uint64(lead - 0xc2)}, nil
	case 0xc4, 0xc5, 0xc6: // bin 8, 16, 32
		return readSized(r, 1<<(lead-0xc4))
	case 0xd9, 0xda, 0xdb: // str 8, 16, 32
		return readSized(r, 1<<(lead-0xd9))
	case 0xcc, 0xcd, 0xce, 0xcf: // uint 8, 16, 32, 64
		n, err := readUint(r, 1<<(lead-0xcc))
		return value{kind: 'n', number: n}, err
	case 0xd0, 0xd1, 0xd2, 0xd3: // int 8, 16, 32, 64
		size := 1 << (lead - 0xd0)
		n, err := readUint(r, size)
		if err == nil && n>>(8*size-1) != 0 {
			err = fmt.Errorf("negative: %w", errMalformed)
		}
		return value{kind: 'n', number: n}, err
	}
	return value{}, fmt.Errorf("byte %#x where a scalar is due: %w", lead, errMalformed)
}

func readSized(r wireSource, size int) (value, error) {
	n, err := readUint(r, size)
	if err != nil {
		return value{}, err
	}
	return readText(r, n)
}

func readText(r wireSource, n uint64) (value, error) {
	if n > maxText {
		return value{}, fmt.Errorf("text of %d bytes: %w", n, errMalformed)
	}

	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return value{}, err
	}
	return value{kind: 't', text: b}, nil
}

func readUint(r wireSource, size int) (uint64, error) {
	var n uint64
	for range size {
		b, err := r.ReadByte()
		if err != nil {
			return 0, err
		}
		n = n<<8 | uint64(b)
	}
	return n, nil
}

// packer re-encodes messages in one canonical form, so that memberlist never reads a byte that was
// not validated.
type packer []byte

func (p *packer) beginMessage(kind byte, fields int) {
	*p = append(*p, kind)
	p.beginMap(fields)
}

func (p *packer) beginMap(n int) { *p = append(*p, 0x80|byte(n)) }

func (p *packer) putNumber(key string, n uint64) {
	p.putRaw([]byte(key))
	switch {
	case n < 0x80:
		*p = append(*p, byte(n))
	case n <= math.MaxUint16:
		*p = append(*p, 0xcd, byte(n>>8), byte(n))
	default:
		*p = append(*p, 0xce, byte(n>>24), byte(n>>16), byte(n>>8), byte(n))
	}
}

func (p *packer) putText(key string, b []byte) {
	p.putRaw([]byte(key))
	p.putRaw(b)
}

func (p *packer) putFlag(key string, v bool) {
	p.putRaw([]byte(key))
	b := byte(0xc2)
	if v {
		b = 0xc3
	}
	*p = append(*p, b)
}

func (p *packer) putRaw(b []byte) {
	if len(b) < 32 {
		*p = append(*p, 0xa0|byte(len(b)))
	} else {
		*p = append(*p, 0xda, byte(len(b)>>8), byte(len(b)))
	}
	*p = append(*p, b...)
}
