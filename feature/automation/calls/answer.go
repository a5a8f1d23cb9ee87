package calls

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"warren/node/fault"
)

// The rows of a page, and how far into a list it can begin.
const (
	DefaultLimit = 500
	MaxLimit     = 5000
	maxOffset    = 10_000_000
)

// Page is a part of a list.
type Page struct{ Offset, Limit uint32 }

// Answer carries out a call of the HTTP API, from JSON to JSON.
func (c Call) Answer(ctx context.Context, services *connect.Client, body []byte) ([]byte, error) {
	var page Page
	var pageKeys map[string]any
	if c.List != "" {
		pageKeys = map[string]any{"limit": &page.Limit, "offset": &page.Offset}
	}
	req, err := c.Decode(body, pageKeys)
	if err != nil {
		return nil, err
	}

	page.Limit = cmp.Or(page.Limit, DefaultLimit)
	answer, rows, more, err := c.Invoke(ctx, services, req, page)
	if err != nil || c.List == "" {
		return answer, err
	}

	// The answer has its list at least, so it is an object with a key.
	next := "null"
	if more {
		next = fmt.Sprint(int(page.Offset) + rows)
	}
	return fmt.Appendf(bytes.TrimSuffix(answer, []byte("}")), `,"nextOffset":%s}`, next), nil
}

// Invoke calls the local service, and returns its answer as JSON, with every count and list that is zero or
// empty too. Of a list it keeps one page, and says how many rows that has and whether more follow.
func (c Call) Invoke(ctx context.Context, services *connect.Client, req proto.Message, page Page) (answer []byte, rows int, more bool, _ error) {
	if page.Limit > MaxLimit || page.Offset > maxOffset {
		return nil, 0, false, fault.New(fault.Invalid, "a page has at most %d rows, and an offset of at most %d", MaxLimit, maxOffset).Try("a smaller limit, and then nextOffset")
	}
	if err := c.resolveDevices(ctx, services, req.ProtoReflect()); err != nil {
		return nil, 0, false, err
	}
	switch c.paging {
	case byOffset:
		setNumber(req, "offset", page.Offset)
		setNumber(req, "limit", page.Limit)
	case byLimit:
		setNumber(req, "limit", page.Offset+page.Limit+1) // one more row shows whether another page follows
	case wholeList:
	}

	method := c.descriptor()
	res := newMessage(method.Output())
	if err := services.CallUnary(ctx, connect.Spec{StreamType: connect.StreamTypeUnary, Schema: method, Procedure: c.Procedure}, req, res); err != nil {
		return nil, 0, false, err
	}
	if c.List != "" {
		rows, more = c.keepPage(res.ProtoReflect(), page)
	}

	answer, err := encode(res)
	return answer, rows, more, err
}

func fieldOf(m protoreflect.Message, name string) protoreflect.FieldDescriptor {
	return m.Descriptor().Fields().ByJSONName(name)
}

func setNumber(m proto.Message, name string, n uint32) {
	m.ProtoReflect().Set(fieldOf(m.ProtoReflect(), name), protoreflect.ValueOfUint32(n))
}

// keepPage cuts the list of an answer down to a page.
func (c Call) keepPage(answer protoreflect.Message, page Page) (rows int, more bool) {
	parent := answer
	name := c.List
	if outer, inner, isNested := strings.Cut(c.List, "."); isNested {
		if !answer.Has(fieldOf(answer, outer)) {
			return 0, false
		}
		parent = answer.Mutable(fieldOf(answer, outer)).Message()
		name = inner
	}
	list := parent.Mutable(fieldOf(parent, name)).List()

	if c.paging == byOffset { // a search that only counts has a total and no rows
		total := answer.Get(fieldOf(answer, "total")).Uint()
		if uncounted := fieldOf(answer, "revoked"); uncounted != nil { // they are listed too
			total += answer.Get(uncounted).Uint()
		}
		return list.Len(), list.Len() > 0 && uint64(page.Offset)+uint64(list.Len()) < total
	}

	first := min(int(page.Offset), list.Len())
	rows = min(int(page.Limit), list.Len()-first)
	more = first+rows < list.Len()
	for i := range rows {
		list.Set(i, list.Get(first+i))
	}
	list.Truncate(rows)
	return rows, more
}
