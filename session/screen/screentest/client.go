package screentest

import (
	"context"
	"errors"
	"fmt"
	"image"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/tiles"
	"warren/session/screen/tiles/tilestest"
)

// The first byte of messages, see package screen.
const (
	kindEvent = 0x01
	kindInput = 0x11
)

// Output holds the optional callbacks for what a device sends. Run calls them one at a time. While
// one blocks, the device sends nothing beyond what is already in flight.
type Output struct {
	// Event is called for every event.
	Event func(*warrenv1.ScreenEvent)
	// Painted is called with each frame and the updated picture, which is valid only during the
	// call. The frame is acknowledged afterwards.
	Painted func(f tiles.Frame, picture *image.NRGBA)
}

// Client is the technician's side of a view or control session, for tests that need the decoded
// picture in this process. Input is safe for concurrent use.
type Client struct {
	stream session.Stream
	out    Output
	sendMu sync.Mutex
}

// NewClient returns a client, which receives nothing until Run is called.
func NewClient(s session.Stream, out Output) *Client { return &Client{stream: s, out: out} }

// Run decodes frames until the session ends, and returns the stream's error: io.EOF,
// session.ErrLost, or a *session.EndError with the device's reason. It does not close the stream.
// Call it once.
func (c *Client) Run(ctx context.Context) error {
	var (
		joiner          screen.Joiner
		decoder         *tilestest.Decoder
		lastFrameNumber uint32
	)
	defer func() {
		if decoder != nil {
			decoder.Close()
		}
	}()

	for {
		message, err := c.stream.Receive(ctx)
		if err != nil {
			return err
		}
		whole, err := joiner.Add(message)
		if err != nil {
			return err
		}

		switch {
		case whole == nil: // more parts of the frame will follow
		case whole[0] == kindEvent:
			event := &warrenv1.ScreenEvent{}
			if err := proto.Unmarshal(whole[1:], event); err != nil {
				return fmt.Errorf("decode event: %w", err)
			}

			// A Ready event begins a new picture, which needs a decoder of its size.
			if ready := event.GetReady(); ready != nil {
				isEmpty := ready.GetWidth() < 1 || ready.GetHeight() < 1
				isTooLarge := ready.GetWidth() > tiles.MaxSide || ready.GetHeight() > tiles.MaxSide
				if isEmpty || isTooLarge {
					return fmt.Errorf("a picture of %d by %d pixels", ready.GetWidth(), ready.GetHeight())
				}

				if decoder != nil {
					decoder.Close()
				}
				if decoder, err = tilestest.NewDecoder(image.Pt(int(ready.GetWidth()), int(ready.GetHeight()))); err != nil {
					return err
				}
			}

			if c.out.Event != nil {
				c.out.Event(event)
			}
		case decoder == nil:
			return errors.New("a frame before the picture's size")
		default: // a frame of pixels: paint and acknowledge it
			frame, err := decoder.Paint(whole[1:])
			if err != nil {
				return err
			}
			if frame.Number != lastFrameNumber+1 {
				return fmt.Errorf("frame %d after %d", frame.Number, lastFrameNumber)
			}

			lastFrameNumber = frame.Number
			if c.out.Painted != nil {
				c.out.Painted(frame, decoder.Picture)
			}

			ack := &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Ack{Ack: &warrenv1.ScreenAck{Number: lastFrameNumber}}}
			// If the session accepts no more input, the next Receive reports why.
			if err := c.Input(ctx, ack); err != nil && ctx.Err() != nil {
				return context.Cause(ctx)
			}
		}
	}
}

// Hold sends ScreenHeld heartbeats until ctx ends, as a browser does while a key or button is down.
func (c *Client) Hold(ctx context.Context) {
	beat := time.NewTicker(500 * time.Millisecond)
	defer beat.Stop()

	for c.Input(ctx, &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Held{Held: &warrenv1.ScreenHeld{}}}) == nil {
		select {
		case <-beat.C:
		case <-ctx.Done():
			return
		}
	}
}

// Input sends one input to the device.
func (c *Client) Input(ctx context.Context, in *warrenv1.ScreenInput) error {
	m, err := proto.MarshalOptions{}.MarshalAppend([]byte{kindInput}, in)
	if err != nil {
		return fmt.Errorf("encode input: %w", err)
	}

	c.sendMu.Lock()
	defer c.sendMu.Unlock()
	return c.stream.Send(ctx, m)
}
