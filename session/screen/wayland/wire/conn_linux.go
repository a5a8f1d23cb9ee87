package wire

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"sync"

	"warren/session/screen/wayland/internal/fdconn"
)

// Object is the ID of a Wayland object. Zero means no object.
type Object uint32

// NewID is a placeholder among the arguments of Create for the ID of the new object.
type NewID struct{}

// Handler receives the events of one object. A nil Handler ignores them, which is allowed only if
// they carry no files.
type Handler func(*Event)

// Global is an interface instance that the compositor advertises, such as an output or a seat.
type Global struct {
	Interface     string
	Name, Version uint32
}

const (
	headerSize        = 8
	display    Object = 1

	displaySync        = 0
	displayGetRegistry = 1
	registryBind       = 0

	onDisplayError    = 0
	onDisplayDeleteID = 1
	onGlobal          = 0
	onGlobalRemove    = 1
)

// Conn is a connection to a compositor. It is safe for concurrent use.
type Conn struct {
	socket         *fdconn.Conn
	registry       Object
	done           chan struct{} // closed when no handler runs any more
	onGlobalChange func(Global)

	// sendMu keeps requests in the order in which their new IDs were chosen, as compositors demand.
	sendMu sync.Mutex

	mu       sync.Mutex
	handlers map[Object]Handler
	lastID   Object
	freeIDs  []Object
	globals  []Global
	listed   bool // the first list of globals is complete
	err      error
}

// Dial connects to the compositor at path, and reads what it offers. From then on, changed is
// called like a Handler for each global that comes or goes.
func Dial(ctx context.Context, path string, changed func(Global)) (*Conn, error) {
	socket, err := fdconn.Dial(ctx, path)
	if err != nil {
		return nil, err
	}

	c := &Conn{socket: socket, done: make(chan struct{}), onGlobalChange: changed, lastID: display}
	c.handlers = map[Object]Handler{display: c.onDisplay}
	go func() { // Close waits for it
		defer close(c.done)
		c.failWith(c.dispatchEvents())
	}()

	c.registry = c.Create(display, displayGetRegistry, c.onRegistry, NewID{})
	c.Create(display, displaySync, func(*Event) { c.listed = true }, NewID{})
	if err := c.Sync(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// PID returns the compositor's process ID.
func (c *Conn) PID() (int32, error) {
	peer, err := c.socket.Peer()
	if err != nil {
		return 0, err
	}
	return peer.Pid, nil
}

// Globals returns the globals with the given interface name.
func (c *Conn) Globals(name string) []Global {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.globals), func(g Global) bool { return g.Interface != name })
}

// Bind binds a global at the given version, or at the compositor's version if that is lower.
func (c *Conn) Bind(g Global, version uint32, handle Handler) Object {
	return c.Create(c.registry, registryBind, handle, g.Name, g.Interface, min(version, g.Version), NewID{})
}

// BindFirst binds the first global of an interface. It returns zero if there is none.
func (c *Conn) BindFirst(name string, version uint32) Object {
	if all := c.Globals(name); len(all) > 0 {
		return c.Bind(all[0], version, nil)
	}
	return 0
}

// Create sends a request that creates an object.
func (c *Conn) Create(parent Object, opcode uint16, handle Handler, args ...any) Object {
	c.sendMu.Lock()
	defer c.sendMu.Unlock()

	created := c.allocateID()
	c.Handle(created, handle)
	c.writeRequest(parent, opcode, created, args)
	return created
}

func (c *Conn) allocateID() Object {
	c.mu.Lock()
	defer c.mu.Unlock()

	if n := len(c.freeIDs); n > 0 {
		reused := c.freeIDs[n-1]
		c.freeIDs = c.freeIDs[:n-1]
		return reused
	}
	c.lastID++
	return c.lastID
}

// Handle sets the handler of an object, such as one that the compositor has created.
func (c *Conn) Handle(o Object, handle Handler) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.handlers[o] = handle
}

// Send sends a request. An argument is an int, a uint32, an Object, a string or an *os.File.
func (c *Conn) Send(o Object, opcode uint16, args ...any) {
	c.sendMu.Lock()
	defer c.sendMu.Unlock()
	c.writeRequest(o, opcode, 0, args)
}

func (c *Conn) writeRequest(o Object, opcode uint16, created Object, args []any) {
	order := binary.NativeEndian
	message := make([]byte, headerSize, 64)
	var files []*os.File
	for _, arg := range args {
		switch v := arg.(type) {
		case int:
			message = order.AppendUint32(message, uint32(v))
		case uint32:
			message = order.AppendUint32(message, v)
		case Object:
			message = order.AppendUint32(message, uint32(v))
		case NewID:
			message = order.AppendUint32(message, uint32(created))
		case string:
			message = append(order.AppendUint32(message, uint32(len(v)+1)), v...)
			message = append(message, make([]byte, alignTo4(len(v)+1)-len(v))...)
		case *os.File:
			files = append(files, v)
		default:
			c.failWith(fmt.Errorf("a Wayland request has an argument of type %T", arg))
			return
		}
	}

	order.PutUint32(message, uint32(o))
	order.PutUint32(message[4:], uint32(len(message))<<16|uint32(opcode))
	if err := c.socket.Write(message, files...); err != nil {
		c.failWith(err)
	}
}

// Sync returns when the compositor has done all earlier requests, and their events are handled.
func (c *Conn) Sync(ctx context.Context) error {
	answered := make(chan struct{})
	answer := sync.OnceFunc(func() { close(answered) })
	c.Create(display, displaySync, func(*Event) { answer() }, NewID{})

	select {
	case <-answered:
		return nil
	case <-c.done:
		return c.Err()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (c *Conn) dispatchEvents() error {
	for {
		header, err := c.socket.Next(headerSize)
		if err != nil {
			return fmt.Errorf("read from the compositor: %w", err)
		}
		sizeAndOpcode := binary.NativeEndian.Uint32(header[4:])
		body, err := c.socket.Next(max(0, int(sizeAndOpcode>>16)-headerSize))
		if err != nil {
			return fmt.Errorf("read from the compositor: %w", err)
		}

		c.mu.Lock()
		handle := c.handlers[Object(binary.NativeEndian.Uint32(header))]
		c.mu.Unlock()
		if handle == nil {
			continue
		}

		e := &Event{Opcode: uint16(sizeAndOpcode), body: body, socket: c.socket}
		handle(e)
		if e.err != nil {
			return e.err
		}
	}
}

func (c *Conn) onDisplay(e *Event) {
	o := Object(e.Uint())
	switch e.Opcode {
	case onDisplayError:
		code := e.Uint()
		e.err = fmt.Errorf("the compositor reports error %d of object %d: %s", code, o, e.Text())
	case onDisplayDeleteID:
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.handlers, o)
		c.freeIDs = append(c.freeIDs, o)
	}
}

func (c *Conn) onRegistry(e *Event) {
	g := Global{Name: e.Uint()}
	c.mu.Lock()
	i := slices.IndexFunc(c.globals, func(known Global) bool { return known.Name == g.Name })
	switch {
	case e.Opcode == onGlobal:
		g.Interface = e.Text()
		g.Version = e.Uint()
		c.globals = append(c.globals, g)
	case e.Opcode == onGlobalRemove && i >= 0:
		g = c.globals[i]
		c.globals = slices.Delete(c.globals, i, i+1)
	}
	c.mu.Unlock()

	if c.listed {
		c.onGlobalChange(g)
	}
}

func (c *Conn) failWith(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = err
		c.socket.Close()
	}
}

// Done is closed when the connection has ended.
func (c *Conn) Done() <-chan struct{} { return c.done }

// Err returns why the connection has ended, or nil while it is open.
func (c *Conn) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// Close ends the connection, and waits for any running handler to return.
func (c *Conn) Close() {
	c.failWith(os.ErrClosed)
	<-c.done
}
