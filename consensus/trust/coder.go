package trust

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"reflect"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// coder encodes and decodes the records of a packed log, which is a trust log stored in files. It
// either reads values from in or appends them to out, so that one function for each type serves
// both directions: "to code" a value means either. Encoding modifies no value. The bytes never
// leave this machine. A change of their layout must raise packFormat.
type coder struct {
	reading bool
	in      string
	out     []byte
	failed  bool
}

// unpackValue decodes one record of t into what value points to. If that fails, it marks the log as damaged.
func unpackValue(t *table, raw string, value any) bool {
	c := coder{reading: true, in: raw}
	codeValue(&c, value)
	if c.failed || c.in != "" {
		t.damage.recordFailure(errors.New("a record cannot be decoded"))
		return false
	}
	return true
}

// codeValue encodes or decodes what value points to: any type that a Log stores in a tree, or in a
// list inside one.
func codeValue(c *coder, value any) {
	switch v := value.(type) {
	case *struct{}: // takes no bytes
	case *int:
		codeNumbers(c, v)
	case *string:
		c.codeStrings(v)
	case *identity.NodeID:
		c.codeFixed(v[:])
	case *netip.Addr:
		c.codeAddress(v)
	case *netip.Prefix:
		c.codePrefix(v)
	case *block:
		c.codeStrings(&v.firstKey)
		codeNumbers(c, &v.offset)
		codeNumbers(c, &v.size, &v.sum)
		c.failed = c.failed || v.size > maxBlockSize || v.offset < 0
	case *chainLink:
		c.codeFixed(v.hash[:])
		c.codeStatement(&v.statement)
	case *replacedKey:
		c.codeBytes(&v.key)
		codeNumbers(c, &v.entry)
	case *Device:
		c.codeDevice(v)
	case *Technician:
		c.codeStrings(&v.Name)
		c.codeBytes((*[]byte)(&v.Key), &v.Invite)
		c.codeFlags(&v.Admin, &v.ServiceAccount)
		c.codeFixed(v.Node[:])
		c.codeTimes(&v.NotBefore, &v.NotAfter)
		codeNumbers(c, &v.Sequence)
	case *Mandate:
		c.codeStrings(&v.Customer)
		codeList(c, &v.Tags)
		codeList(c, &v.Sites)
		codeList(c, &v.LongerCodes)
		codeNumbers(c, &v.Sequence)
		codeNumbers(c, &v.approvals)
		c.codeFlags(&v.withdrawn)
	case *revocation:
		c.codeStatement(&v.statement)
		c.codeFixed(v.hash[:])
		codeNumbers(c, &v.kind)
		c.codeBytes(&v.target, (*[]byte)(&v.signer))
		c.codeTimes(&v.time)
		codeNumbers(c, &v.entry)
	case *recordEdit:
		if c.reading {
			v.MemberChange = &warrenv1.MemberChange{}
		}
		c.codeMessage(v.MemberChange)
		codeList(c, &v.routes)
		if codeOptional(c, &v.client) {
			c.codeFixed(v.client.Gateway[:])
			c.codeFixed(v.client.WireGuard[:])
			c.codeTimes(&v.client.Expires)
		}
	default:
		codeSiteValue(c, value)
	}
}

// codeSiteValue continues codeValue for the types that describe sites.
func codeSiteValue(c *coder, value any) {
	switch v := value.(type) {
	case *storedSite:
		c.codeStrings(&v.Name, &v.Label)
		codeList(c, &v.Routes)
		codeList(c, &v.Hosts)
		codeList(c, &v.prefixes)
		if codeOptional(c, &v.Exit) {
			c.codeStrings(&v.Exit.Name)
			codeList(c, &v.Exit.Tags)
		}
	case *Route:
		c.codePrefix(&v.Prefix)
		c.codePrefix(&v.Virtual)
		c.codeStrings(&v.Name)
		codeList(c, &v.Tags)
		codeList(c, &v.Probes)
	case *Host:
		c.codeStrings(&v.Name)
		c.codeAddress(&v.Address)
		codeList(c, &v.Tags)
		c.codeFixed(v.MAC[:])
		codeNumbers(c, &v.SSH, &v.Web, &v.VNC)
	case *nameUse:
		c.codeStrings(&v.kind)
		codeNumbers(c, &v.count)
	case *prefixUse:
		c.codePrefix(&v.prefix)
		codeNumbers(c, &v.count)
	default:
		panic("no layout for " + reflect.TypeOf(value).String()) // fmt would move every value to the heap
	}
}

// codeDevice codes a machine's original record, without the fields that revocations and changes
// set.
func (c *coder) codeDevice(d *Device) {
	c.codeFixed(d.ID[:])
	c.codeBytes((*[]byte)(&d.Key), &d.Invite)
	c.codeStrings(&d.Name, &d.Site, &d.Customer, &d.Owner, &d.Approver)
	codeList(c, &d.Roles)
	codeList(c, &d.Tags)
	codeList(c, &d.Routes)
	c.codeAddress(&d.IPv4)
	c.codeTimes(&d.NotBefore, &d.NotAfter)
	c.codeFlags(&d.Final, &d.Unconfirmed)
	codeNumbers(c, &d.Ownership)
	codeNumbers(c, &d.Support)
	codeNumbers(c, &d.Epoch, &d.Sequence)
}

// readBytes consumes n bytes of the input. It fails the coder if n is negative or too large.
func (c *coder) readBytes(n int) (s string) {
	if n < 0 || n > len(c.in) {
		c.failed = true
		c.in = ""
		return ""
	}

	s = c.in[:n]
	c.in = c.in[n:]
	return s
}

func codeNumbers[N ~int | ~int32 | ~int64 | ~uint16 | ~uint32 | ~uint64](c *coder, values ...*N) {
	for _, v := range values {
		if !c.reading {
			c.out = binary.AppendUvarint(c.out, uint64(*v))
			continue
		}

		var b [binary.MaxVarintLen64]byte
		u, n := binary.Uvarint(b[:copy(b[:], c.in)])
		c.failed = c.failed || n == 0
		c.readBytes(n)
		*v = N(u)
	}
}

// codeFlags codes its values as the bits of one number, so adding a flag does not change the
// layout.
func (c *coder) codeFlags(values ...*bool) {
	bits := 0
	for i, v := range values {
		if *v {
			bits |= 1 << i
		}
	}

	codeNumbers(c, &bits)
	for i, v := range values {
		if c.reading {
			*v = bits&(1<<i) != 0
		}
	}
}

func (c *coder) codeFixed(v []byte) {
	if c.reading {
		copy(v, c.readBytes(len(v)))
	} else {
		c.out = append(c.out, v...)
	}
}

func (c *coder) codeStrings(values ...*string) {
	for _, v := range values {
		n := len(*v)
		codeNumbers(c, &n)
		if c.reading {
			*v = c.readBytes(n)
		} else {
			c.out = append(c.out, *v...)
		}
	}
}

func (c *coder) codeBytes(values ...*[]byte) {
	for _, v := range values {
		n := len(*v)
		codeNumbers(c, &n)
		if !c.reading {
			c.out = append(c.out, *v...)
		} else if n != 0 {
			*v = []byte(c.readBytes(n))
		}
	}
}

func (c *coder) codeTimes(values ...*time.Time) {
	for _, v := range values {
		set := !v.IsZero()
		millis := v.UnixMilli()
		c.codeFlags(&set)
		if !set {
			continue
		}

		codeNumbers(c, &millis)
		if c.reading {
			*v = time.UnixMilli(millis).UTC()
		}
	}
}

func (c *coder) codeAddress(v *netip.Addr) {
	b := v.As16()
	isIPv4 := v.Is4()
	c.codeFlags(&isIPv4)
	if isIPv4 {
		c.codeFixed(b[12:])
	} else {
		c.codeFixed(b[:])
	}

	switch {
	case c.reading && isIPv4:
		*v = netip.AddrFrom4([4]byte(b[12:]))
	case c.reading:
		*v = netip.AddrFrom16(b)
	}
}

func (c *coder) codePrefix(v *netip.Prefix) {
	a := v.Addr()
	bits := v.Bits()
	c.codeAddress(&a)
	codeNumbers(c, &bits)
	if c.reading {
		*v = netip.PrefixFrom(a, bits)
	}
}

func (c *coder) codeStatement(v **warrenv1.Statement) {
	if c.reading {
		*v = &warrenv1.Statement{}
	}
	c.codeMessage(*v)
}

func (c *coder) codeMessage(m proto.Message) {
	var (
		raw []byte
		err error
	)
	if !c.reading {
		raw, err = proto.Marshal(m)
	}
	c.codeBytes(&raw)
	if c.reading {
		err = proto.Unmarshal(raw, m)
	}

	c.failed = c.failed || err != nil
}

// codeList codes a list. The length is stored plus one, so that 0 can stand for a nil list.
func codeList[V any](c *coder, v *[]V) {
	n := len(*v)
	if *v != nil {
		n++
	}
	codeNumbers(c, &n)

	if c.reading && n != 0 {
		if n < 0 || n-1 > len(c.in) { // each element takes at least one byte
			c.readBytes(-1) // marks the coder as failed
			return
		}
		*v = make([]V, n-1)
	}

	for i := range *v {
		codeValue(c, &(*v)[i])
	}
}

// codeOptional codes whether a pointer is set, and reports whether the value's fields follow.
func codeOptional[V any](c *coder, v **V) bool {
	isSet := *v != nil
	c.codeFlags(&isSet)
	if isSet && c.reading {
		*v = new(V)
	}
	return isSet
}
