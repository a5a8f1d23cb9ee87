package codec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"image"
	"sync"
	"sync/atomic"
	"time"
)

// A helper that died this often within this time is not started again.
const (
	maxDeaths   = 3
	deathWindow = time.Minute
)

// Encoder encodes a remote desktop's pictures as video, with one size and one codec. The codec runs
// in the helper, a sandboxed child process that reads the picture from shared memory. Call Lay to
// copy in the changed pixels, and then Encode, both from one goroutine. Any goroutine may call
// SetBitrate and Close.
type Encoder struct {
	options Options
	kbit    atomic.Int64 // the target bit rate, in kbit/s
	program *program     // the helper's executable
	shared  *sharedPicture
	closed  atomic.Bool

	mu       sync.Mutex        // held by Lay and Encode
	changed  []image.Rectangle // areas of the shared picture that changed since the last Encode
	deaths   []time.Time       // when helpers recently died
	fatalErr error             // ErrGivenUp or ErrClosed, with the reason

	helperMu   sync.Mutex // guards helper against Close
	helper     *helper
	helperKbit int64 // the bit rate last sent to the helper
	started    int   // the number of helpers started so far
}

// Start unpacks the helper and starts it. ctx limits only the start, and Close ends the helper.
// Encode restarts a helper that dies later.
func Start(ctx context.Context, options Options) (*Encoder, error) {
	if err := options.checkAndSetDefaults(); err != nil {
		return nil, fmt.Errorf("start video: %w", err)
	}

	packed, err := embeddedHelper()
	if err != nil {
		return nil, fmt.Errorf("start video: %w", err)
	}
	binary, err := unpackHelper(packed)
	if err != nil {
		return nil, fmt.Errorf("start video: %w", err)
	}
	return startEncoder(ctx, options, binary)
}

func startEncoder(ctx context.Context, options Options, binary []byte) (_ *Encoder, err error) {
	e := &Encoder{options: options}
	e.kbit.Store(int64(options.Kbit))
	defer func() {
		if err != nil {
			_ = e.Close()
			err = fmt.Errorf("start video: %w", err)
		}
	}()

	if e.program, err = newProgram(binary, options.ProgramDir); err != nil {
		return nil, err
	}
	size := options.codedSize()
	if e.shared, err = newSharedPicture(size.X * size.Y * 4); err != nil {
		return nil, err
	}
	if err = e.launchHelper(ctx); err != nil {
		return nil, cmp.Or(ctx.Err(), err) // the end of ctx kills the helper, which is no failure of the codec
	}
	return e, nil
}

// launchHelper starts a helper, and checks that it is confined. One goroutine at a time calls it.
func (e *Encoder) launchHelper(ctx context.Context) error {
	h, err := e.program.startHelper(e.shared)
	if err != nil {
		return err
	}

	e.helperMu.Lock()
	if e.closed.Load() {
		e.helperMu.Unlock()
		h.killAndWait()
		return ErrClosed
	}
	e.helper = h
	e.helperMu.Unlock()

	options := e.options
	e.helperKbit = e.kbit.Load()
	options.Kbit = int(e.helperKbit)
	e.started++

	// The helper's ready response has no body. Its flags say which sandboxes are in force.
	const maxBody = 0
	timeout := e.options.Patience
	resp, err := h.roundTrip(ctx, startMessage(options), timeout, maxBody)
	if err == nil && resp.kind != kindReady {
		err = errMalformed
	}
	if required := confinedBySeccomp | confinedByUser; err == nil && confinement(resp.flags)&required != required {
		err = errors.New("the codec helper is not confined here")
	}
	if err != nil {
		return e.discardHelper(err)
	}

	e.options.Log.Debug("codec helper started", "codec", e.options.Codec.String(), "confined", int(resp.flags))
	return nil
}

// discardHelper ends the helper, and returns err with the exit status added if the helper died by
// itself.
func (e *Encoder) discardHelper(err error) error {
	e.helperMu.Lock()
	h := e.helper
	e.helper = nil
	e.helperMu.Unlock()
	if h == nil {
		return err
	}
	return h.stopAfterError(err)
}

// Lay copies the pixels of r into the picture. pix holds them row by row, with stride bytes from
// one row to the next. A pixel has 4 bytes: blue, green, red and one unused. Areas that were never
// written are black.
func (e *Encoder) Lay(r image.Rectangle, pix []byte, stride int) error {
	size := image.Pt(e.options.Width, e.options.Height)
	if r.Empty() || !r.In(image.Rectangle{Max: size}) {
		return fmt.Errorf("lay %v into a picture of %v", r, size)
	}
	if stride < r.Dx()*4 || len(pix) < stride*(r.Dy()-1)+r.Dx()*4 {
		return fmt.Errorf("lay %v: %d bytes, %d a row, are not that much", r, len(pix), stride)
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed.Load() {
		return ErrClosed
	}

	r = copyPadded(e.shared.bytes, e.options.codedSize(), size, r, pix, stride)
	if len(e.changed) == maxRects { // the list is full, so merge it into one rectangle
		for _, l := range e.changed {
			r = r.Union(l)
		}
		e.changed = e.changed[:0]
	}
	e.changed = append(e.changed, r)
	return nil
}

// Encode encodes the picture with the changes since the last call. The first packet is a key frame.
// If nothing has changed, the picture is encoded again, which improves its quality. at is when the
// picture was grabbed, by the device's clock. key forces a key frame.
//
// A helper that crashes, hangs or sends a malformed response is replaced, and the new helper
// encodes the picture as a key frame. After the third death in a minute, this and all later calls
// return ErrGivenUp with the reason. If ctx ends first, the helper is killed, because it cannot be
// interrupted, and the next call starts a new one.
func (e *Encoder) Encode(ctx context.Context, at time.Duration, key bool) (Packet, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.fatalErr == nil && e.closed.Load() {
		e.fatalErr = ErrClosed
	}
	if e.fatalErr != nil {
		return Packet{}, fmt.Errorf("encode: %w", e.fatalErr)
	}

	for {
		out, err := e.tryEncode(ctx, at, key)
		switch {
		case err == nil:
			return out, nil
		case e.closed.Load():
			e.fatalErr = ErrClosed
			return Packet{}, fmt.Errorf("encode: %w", ErrClosed)
		case ctx.Err() != nil:
			return Packet{}, fmt.Errorf("encode: %w", ctx.Err())
		}

		// The helper has died. Try a new one, unless that has happened too often.
		now := time.Now()
		for len(e.deaths) > 0 && now.Sub(e.deaths[0]) > deathWindow {
			e.deaths = e.deaths[1:]
		}
		e.deaths = append(e.deaths, now)
		if len(e.deaths) >= maxDeaths {
			e.fatalErr = fmt.Errorf("%w: %w", ErrGivenUp, err)
			e.options.Log.Warn("video codec given up", "codec", e.options.Codec.String(), "error", err)
			return Packet{}, fmt.Errorf("encode: %w", e.fatalErr)
		}
		e.options.Log.Warn("codec helper died", "codec", e.options.Codec.String(), "error", err)
	}
}

// tryEncode encodes one picture. It first starts a helper if none is running.
func (e *Encoder) tryEncode(ctx context.Context, at time.Duration, key bool) (Packet, error) {
	if e.helper == nil {
		if err := e.launchHelper(ctx); err != nil {
			return Packet{}, err
		}
		// A new helper must read the whole picture.
		e.changed = append(e.changed[:0], image.Rectangle{Max: e.options.codedSize()})
	}

	var message []byte
	if kbit := e.kbit.Load(); kbit != e.helperKbit {
		e.helperKbit = kbit
		message = rateMessage(int(kbit))
	}
	message = append(message, encodeMessage(at, key, e.changed)...)

	timeout := e.options.Patience
	resp, err := e.helper.roundTrip(ctx, message, timeout, maxPacket)
	if err == nil && resp.kind != kindPacket {
		err = errMalformed
	}
	if err != nil {
		return Packet{}, e.discardHelper(err)
	}

	e.changed = e.changed[:0]
	return Packet{Bytes: resp.body, Key: resp.flags == 1, Quarters: resp.quarters, Convert: resp.convert, Encode: resp.encode}, nil
}

// SetBitrate changes the target bit rate, in kbit/s, from the next picture on.
func (e *Encoder) SetBitrate(kbit int) {
	e.kbit.Store(int64(min(max(kbit, 1), maxKbit)))
}

// Close ends the helper, also in the middle of a picture, and frees its memory.
// Later calls do nothing.
func (e *Encoder) Close() error {
	if e.closed.Swap(true) {
		return nil
	}

	// Kill the helper first, so that a running Encode returns and releases e.mu.
	e.helperMu.Lock()
	if e.helper != nil {
		e.helper.kill()
	}
	e.helperMu.Unlock()

	e.mu.Lock()
	defer e.mu.Unlock()
	_ = e.discardHelper(ErrClosed)
	return errors.Join(e.shared.close(), e.program.close())
}
