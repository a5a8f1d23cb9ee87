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

// dataControl shares the desktop's clipboard with a viewer (a remote technician), through Wayland's
// data-control protocol. There, an offer is content that can be read, and a source is content that
// this client provides. Transfers run in goroutines that end within transferTimeout.
type dataControl struct {
	conn            *wire.Conn
	manager, device wire.Object
	sink            Sink // receives the content that is copied on the desktop
	// mark is a MIME type that only this connection offers, so that the viewer's own content is not
	// sent back to it.
	mark     string
	watching atomic.Bool // the desktop's content may be sent to the viewer
	offered  []string    // the types of the newest offer
}

// open binds the protocol, and reports whether the compositor supports it.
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
	case onSelection, onPrimary: // the primary selection is not shared, but its offer must be destroyed too
		offer := wire.Object(e.Uint())
		if offer == 0 { // the selection was cleared
			return
		}
		if e.Opcode == onSelection && d.watching.Load() && !slices.Contains(d.offered, d.mark) {
			d.readOffer(offer)
		}
		d.conn.Send(offer, offerDestroy)
	}
}

func (d *dataControl) readOffer(offer wire.Object) {
	mime := bestType(d.offered)
	if mime == "" {
		return
	}

	readEnd, writeEnd, err := os.Pipe()
	if err != nil {
		return
	}
	defer writeEnd.Close()
	d.conn.Send(offer, offerReceive, mime, writeEnd)
	go readCopy(readEnd, mime, d.sink)
}

// Offer puts content on the desktop's clipboard.
func (c *client) Offer(ctx context.Context, content copies.Content) error {
	d := &c.clipboard
	if d.device == 0 {
		return screen.Unable(words.NoClipboard.Say())
	}

	var source atomic.Uint32 // the source's ID, for its own event handler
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
