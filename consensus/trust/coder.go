package trust

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// coder either reads values from in or appends them to out, so that one function for each type
// describes both ways. While it writes, it changes no value. The bytes never leave this
// machine; whoever changes their layout raises packFormat.
type coder struct {
	reading bool
	in      string
	out     []byte
	bad     bool
}

func unpackValue[V any](t *table, raw string) (v V, ok bool) {
	c := coder{reading: true, in: raw}
	code(&c, &v)
	if c.bad || c.in != "" {
		t.damage.note(errors.New("a record cannot be decoded"))
		return *new(V), false
	}
	return v, true
}

// code handles every type that a tree of a Log or a list in one holds.
func code[V any](c *coder, value *V) {
	switch v := any(value).(type) {
	case *struct{}:
	case *int:
		number(c, v)
	case *string:
		c.text(v)
	case *identity.NodeID:
		c.fixed(v[:])
	case *netip.Addr:
		c.address(v)
	case *netip.Prefix:
		c.prefix(v)
	case *block:
		c.text(&v.first)
		number(c, &v.offset)
		number(c, &v.size, &v.sum)
		c.bad = c.bad || v.size > maxBlock || v.offset < 0
	case *link:
		c.fixed(v.hash[:])
		c.statement(&v.statement)
	case *replacedKey:
		c.bytes(&v.key)
		number(c, &v.entry)
	case *Device:
		c.device(v)
	case *Technician:
		c.text(&v.Name)
		c.bytes((*[]byte)(&v.Key), &v.Invite)
		c.flag(&v.Admin)
		c.fixed(v.Node[:])
		c.time(&v.NotBefore, &v.NotAfter)
		number(c, &v.Sequence)
	case *Mandate:
		c.text(&v.Customer)
		list(c, &v.Tags)
		list(c, &v.Sites)
		list(c, &v.LongerCodes)
		number(c, &v.Sequence)
		number(c, &v.approvals)
		c.flag(&v.withdrawn)
	case *revocation:
		c.statement(&v.statement)
		c.fixed(v.hash[:])
		number(c, &v.kind)
		c.bytes(&v.target, (*[]byte)(&v.signer))
		c.time(&v.time)
		number(c, &v.entry)
	case *edit:
		if c.reading {
			v.MemberChange = &warrenv1.MemberChange{}
		}
		c.message(v.MemberChange)
		list(c, &v.routes)
		if optional(c, &v.client) {
			c.fixed(v.client.Gateway[:])
			c.fixed(v.client.WireGuard[:])
			c.time(&v.client.Expires)
		}
	default:
		codeOfSites(c, value)
	}
}

func codeOfSites[V any](c *coder, value *V) {
	switch v := any(value).(type) {
	case *site:
		c.text(&v.Name, &v.Label)
		list(c, &v.Routes)
		list(c, &v.Hosts)
		list(c, &v.prefixes)
		if optional(c, &v.Exit) {
			c.text(&v.Exit.Name)
			list(c, &v.Exit.Tags)
		}
	case *Route:
		c.prefix(&v.Prefix)
		c.prefix(&v.Virtual)
		c.text(&v.Name)
		list(c, &v.Tags)
		list(c, &v.Probes)
	case *Host:
		c.text(&v.Name)
		c.address(&v.Address)
		list(c, &v.Tags)
		c.fixed(v.MAC[:])
		number(c, &v.SSH, &v.Web, &v.VNC)
	case *nameUse:
		c.text(&v.kind)
		number(c, &v.count)
	case *prefixUse:
		c.prefix(&v.prefix)
		number(c, &v.count)
	default:
		panic(fmt.Sprintf("no layout for %T", (*V)(nil)))
	}
}

// device codes a first record, which lacks what revocations and changes add.
func (c *coder) device(d *Device) {
	c.fixed(d.ID[:])
	c.bytes((*[]byte)(&d.Key), &d.Invite)
	c.text(&d.Name, &d.Site, &d.Customer, &d.Owner, &d.Approver)
	list(c, &d.Roles)
	list(c, &d.Tags)
	list(c, &d.Routes)
	c.address(&d.IPv4)
	c.time(&d.NotBefore, &d.NotAfter)
	c.flag(&d.Final, &d.Unconfirmed)
	number(c, &d.Ownership)
	number(c, &d.Support)
	number(c, &d.Epoch, &d.Sequence)
}

// take reads n bytes.
func (c *coder) take(n int) (s string) {
	if n < 0 || n > len(c.in) {
		c.bad = true
		c.in = ""
		return ""
	}
	s = c.in[:n]
	c.in = c.in[n:]
	return s
}

func number[N ~int | ~int32 | ~int64 | ~uint16 | ~uint32 | ~uint64](c *coder, values ...*N) {
	for _, v := range values {
		if !c.reading {
			c.out = binary.AppendUvarint(c.out, uint64(*v))
			continue
		}
		var b [binary.MaxVarintLen64]byte
		u, n := binary.Uvarint(b[:copy(b[:], c.in)])
		c.bad = c.bad || n == 0
		c.take(n)
		*v = N(u)
	}
}

// flag codes its values as the bits of one number, so a further value leaves the layout as it is.
func (c *coder) flag(values ...*bool) {
	bits := 0
	for i, v := range values {
		if *v {
			bits |= 1 << i
		}
	}
	number(c, &bits)
	for i, v := range values {
		if c.reading {
			*v = bits&(1<<i) != 0
		}
	}
}

func (c *coder) fixed(v []byte) {
	if c.reading {
		copy(v, c.take(len(v)))
	} else {
		c.out = append(c.out, v...)
	}
}

func (c *coder) text(values ...*string) {
	for _, v := range values {
		n := len(*v)
		number(c, &n)
		if c.reading {
			*v = c.take(n)
		} else {
			c.out = append(c.out, *v...)
		}
	}
}

func (c *coder) bytes(values ...*[]byte) {
	for _, v := range values {
		n := len(*v)
		number(c, &n)
		if !c.reading {
			c.out = append(c.out, *v...)
		} else if n != 0 {
			*v = []byte(c.take(n))
		}
	}
}

func (c *coder) time(values ...*time.Time) {
	for _, v := range values {
		set, millis := !v.IsZero(), v.UnixMilli()
		c.flag(&set)
		if !set {
			continue
		}
		number(c, &millis)
		if c.reading {
			*v = time.UnixMilli(millis).UTC()
		}
	}
}

func (c *coder) address(v *netip.Addr) {
	b := v.As16()
	four := v.Is4()
	c.flag(&four)
	if four {
		c.fixed(b[12:])
	} else {
		c.fixed(b[:])
	}
	switch {
	case c.reading && four:
		*v = netip.AddrFrom4([4]byte(b[12:]))
	case c.reading:
		*v = netip.AddrFrom16(b)
	}
}

func (c *coder) prefix(v *netip.Prefix) {
	a := v.Addr()
	bits := v.Bits()
	c.address(&a)
	number(c, &bits)
	if c.reading {
		*v = netip.PrefixFrom(a, bits)
	}
}

func (c *coder) statement(v **warrenv1.Statement) {
	if c.reading {
		*v = &warrenv1.Statement{}
	}
	c.message(*v)
}

func (c *coder) message(m proto.Message) {
	var (
		raw []byte
		err error
	)
	if !c.reading {
		raw, err = proto.Marshal(m)
	}
	c.bytes(&raw)
	if c.reading {
		err = proto.Unmarshal(raw, m)
	}
	c.bad = c.bad || err != nil
}

// list tells a nil list from an empty one.
func list[V any](c *coder, v *[]V) {
	n := len(*v)
	if *v != nil {
		n++
	}
	number(c, &n)
	if c.reading && n != 0 {
		if n < 0 || n-1 > len(c.in) { // each takes a byte at least
			c.take(-1)
			return
		}
		*v = make([]V, n-1)
	}
	for i := range *v {
		code(c, &(*v)[i])
	}
}

// optional reports whether the value is there, so that its fields follow.
func optional[V any](c *coder, v **V) bool {
	there := *v != nil
	c.flag(&there)
	if there && c.reading {
		*v = new(V)
	}
	return there
}
