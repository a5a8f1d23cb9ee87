package compositor

import (
	"context"
	"crypto/rand"
	"os"
	"slices"
	"sync/atomic"

	"warren/session/screen"
	"warren/session/screen/copies"
	"warren/session/screen/wayland/wire"
	"warren/session/screen/words"
)

// ext-data-control and its predecessor wlr-data-control have the same opcodes.
const (
	createSource       = 0
	getDataDevice      = 1
	deviceSetSelection = 0
	sourceOffer        = 0
	sourceDestroy      = 1
	offerReceive       = 0
	offerDestroy       = 1

	onDataOffer       = 0
	onSelection       = 1
	onPrimary         = 3
	onSourceSend      = 0
	onSourceCancelled = 1
)

// dataControl is the clipboard of a seat. Transfers run in goroutines that end by transferTime.
type dataControl struct {
	conn            *wire.Conn
	manager, device wire.Object
	sink            Sink
	// mark is a type that only this connection's copies have, so that they are not sent back.
	mark     string
	watching atomic.Bool
	offered  []string // the types of the newest offer
}

// open tells whether the compositor has a clipboard for programs without a window.
func (d *dataControl) open(conn *wire.Conn, sink Sink) bool {
	seat := conn.BindFirst("wl_seat", 1)
	d.manager = conn.BindFirst("ext_data_control_manager_v1", 1)
	if d.manager == 0 {
		d.manager = conn.BindFirst("zwlr_data_control_manager_v1", 1)
	}
	if d.manager == 0 || seat == 0 {
		return false
	}
	d.conn = conn
	d.sink = sink
	d.mark = "application/x-warren-" + rand.Text()
	d.device = conn.Create(d.manager, getDataDevice, d.onDevice, wire.NewID{}, seat)
	return true
}

func (d *dataControl) onDevice(e *wire.Event) {
	switch e.Opcode {
	case onDataOffer:
		d.offered = nil
		d.conn.Handle(wire.Object(e.Uint()), func(e *wire.Event) { d.offered = append(d.offered, e.Text()) })
	case onSelection, onPrimary:
		offer := wire.Object(e.Uint())
		if offer == 0 {
			return
		}
		if e.Opcode == onSelection && d.watching.Load() && !slices.Contains(d.offered, d.mark) {
			d.receive(offer)
		}
		d.conn.Send(offer, offerDestroy)
	}
}

func (d *dataControl) receive(offer wire.Object) {
	mime := bestType(d.offered)
	if mime == "" {
		return
	}
	ours, theirs, err := os.Pipe()
	if err != nil {
		return
	}
	defer theirs.Close()
	d.conn.Send(offer, offerReceive, mime, theirs)
	go readCopy(ours, mime, d.sink)
}

func (c *client) Offer(ctx context.Context, content copies.Content) error {
	d := &c.clipboard
	if d.device == 0 {
		return screen.Unable(words.NoClipboard.Say())
	}
	var source atomic.Uint32
	created := d.conn.Create(d.manager, createSource, func(e *wire.Event) {
		switch e.Opcode {
		case onSourceSend:
			go writeCopy(e.File(), content)
		case onSourceCancelled:
			d.conn.Send(wire.Object(source.Load()), sourceDestroy)
		}
	}, wire.NewID{})
	source.Store(uint32(created))
	for _, mime := range append(typesOf(content), d.mark) {
		d.conn.Send(created, sourceOffer, mime)
	}
	d.conn.Send(d.device, deviceSetSelection, created)
	return d.conn.Sync(ctx)
}
