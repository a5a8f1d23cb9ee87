package screen

import (
	"context"
	"errors"
	"fmt"
	"image"
	"strconv"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/session/screen/codec"
	"warren/session/screen/tiles"
	"warren/session/screen/video"
	"warren/session/screen/words"
)

// A viewer is one remote desktop session. It normally sends the repainted areas of its picture (the
// damage) as tiles, which are rectangles of losslessly compressed pixels. If a region changes
// constantly, as when a film plays, tiles cost too much, and the code here sends it as video.

const (
	// staleAfter is how long damage may stay unsent before the link counts as too slow.
	staleAfter = 250 * time.Millisecond
)

// Coder is a video encoder, as implemented by *codec.Encoder. Lay copies changed pixels into the
// encoder's picture, and Encode encodes that picture.
type Coder interface {
	Lay(r image.Rectangle, pixels []byte, stride int) error
	Encode(ctx context.Context, at time.Duration, key bool) (codec.Packet, error)
	SetBitrate(kbit int)
	Close() error
}

func startCodec(ctx context.Context, o codec.Options) (Coder, error) {
	e, err := codec.Start(ctx, o)
	if err != nil { // avoid an interface that holds a nil pointer
		return nil, err
	}
	return e, nil
}

// motion is the region of one viewer's picture that is sent as video. Damage inside the region goes
// to a video codec instead of the lossless tile encoder.
//
//	none --chosen--> starting --started--> moving --stops changing--> none
//	                     |failed for good: lossless from then on
//
// Starting the codec and encoding run as background tasks, one at a time. Everything else runs in
// the viewer's goroutine.
type motion struct {
	chooser    *video.Chooser  // decides whether to use video, and where
	choice     video.Choice    // the chooser's decision that is being followed
	region     image.Rectangle // empty while there is no video
	damage     *damageMap      // relative to the region's corner
	coder      Coder
	clock      frameClock // limits the frame rate
	quarters   int        // the encoded size, in quarters of the region's sides; 0 is full size
	caughtUpAt time.Time  // when no tiles were last waiting to be sent

	// cancelTask cancels the background task. It is set until the task's result has been handled.
	cancelTask context.CancelFunc
	results    chan codecResult
	pending    *codecResult // a result not yet handled; the bandwidth limit may hold a frame back
}

// codecResult is the result of a background task: a started coder, or an encoded frame.
type codecResult struct {
	coder  Coder // set if the task started a coder
	packet codec.Packet
	at     time.Duration // when the frame was grabbed, since the session's start
	err    error
}

func newMotion(size image.Point, now time.Time) *motion {
	return &motion{chooser: video.New(size), caughtUpAt: now, results: make(chan codecResult, 1)}
}

// close stops the background task and the coder, and clears the region. m may be nil.
func (m *motion) close() {
	if m == nil {
		return
	}

	if m.cancelTask != nil {
		m.cancelTask()
		if m.pending == nil { // wait for the task, which may have started a coder that must be closed
			if r := <-m.results; r.coder != nil {
				m.coder = r.coder
			}
		}
		m.cancelTask = nil
		m.pending = nil
	}

	if m.coder != nil {
		_ = m.coder.Close() // nothing can be done about it
		m.coder = nil
	}
	m.region = image.Rectangle{}
}

// startCodecTask runs f in the background, and wakes the viewer when f is done.
func (v *viewer) startCodecTask(ctx context.Context, f func(context.Context) codecResult) {
	m := v.motion
	ctx, m.cancelTask = context.WithCancel(ctx)
	go func() { // close waits for it
		m.results <- f(ctx)
		v.wake()
	}()
}

// addDamage divides damage, in picture coordinates, between the tiles and the video.
func (v *viewer) addDamage(now time.Time, r image.Rectangle) {
	m := v.motion
	m.chooser.Painted(now.Sub(v.startedAt), r)
	if r.Dy() > bandHeight { // this may be a scroll or a drag, which is found only in the whole
		v.isBacklog = false
	}

	inside := r.Intersect(m.region)
	if inside.Empty() {
		v.damage.add(r)
		return
	}

	m.damage.add(inside.Sub(m.region.Min))

	// The strips above, below, left and right of the video are sent as tiles.
	v.damage.add(image.Rect(r.Min.X, r.Min.Y, r.Max.X, inside.Min.Y))
	v.damage.add(image.Rect(r.Min.X, inside.Max.Y, r.Max.X, r.Max.Y))
	v.damage.add(image.Rect(r.Min.X, inside.Min.Y, inside.Min.X, inside.Max.Y))
	v.damage.add(image.Rect(inside.Max.X, inside.Min.Y, r.Max.X, inside.Max.Y))
}

// videoWaiting reports whether the video has damage to encode, and no background task is running.
func (m *motion) videoWaiting() bool {
	return !m.region.Empty() && m.cancelTask == nil && m.damage.dirty
}

// updateVideo handles the result of the background task, chooses the video region again, and starts
// encoding the next frame if one is due.
func (v *viewer) updateVideo(ctx context.Context, now time.Time) error {
	m := v.motion

	// Collect the task's result, and handle it as soon as the bandwidth limit allows.
	select {
	case r := <-m.results:
		m.pending = &r
	default:
	}
	if r := m.pending; r != nil && !v.videoSendTime(now).After(now) {
		m.cancelTask()
		m.cancelTask = nil
		m.pending = nil
		if err := v.handleCodecResult(ctx, now, *r); err != nil {
			return err
		}
	}

	// Give the chooser the link's state, the technician's requested mode, and whether tiles lag.
	v.mu.Lock()
	bandwidthLimit := v.frames.bandwidth.limit
	link := video.Link{Rate: v.frames.peakRate(), Most: bandwidthLimit}
	mode := v.desiredMode
	isWatching := v.frames.hasRecentAck(now)
	v.mu.Unlock()

	if !v.damage.dirty || !isWatching { // a hidden page does not count as lagging
		m.caughtUpAt = now
	}
	if v.noVideoReason != nil {
		mode = video.Lossless
	}

	const tileBytes = 0 // sendTiles reports the bytes
	tilesLag := now.Sub(m.caughtUpAt) > staleAfter
	m.chooser.Wish(mode)
	m.chooser.Sent(now.Sub(v.startedAt), tileBytes, tilesLag)

	// Start, replace or end the video to match the choice.
	choice := m.chooser.Choose(now.Sub(v.startedAt), link)
	needsCoder := m.coder == nil && m.cancelTask == nil && !choice.Region.Empty()
	if choice.Region != m.choice.Region || choice.Codec != m.choice.Codec || needsCoder {
		if m.cancelTask != nil { // the task is obsolete; switch on a later call, once it has ended
			m.cancelTask()
			return nil
		}
		v.switchVideo(ctx, choice)
	}
	m.choice = choice

	if !m.videoWaiting() || now.Before(m.clock.next) || !v.canEncodeVideo(now) {
		return nil
	}
	return v.encodeVideoFrame(ctx, now)
}

// switchVideo ends the current video, and starts a coder for the chosen region, if there is one.
func (v *viewer) switchVideo(ctx context.Context, choice video.Choice) {
	m := v.motion
	v.damage.add(m.region) // send the old region again without loss
	m.close()
	if choice.Region.Empty() {
		return
	}

	o := codec.Options{Codec: choice.Codec, Width: choice.Region.Dx(), Height: choice.Region.Dy(), Kbit: choice.Kbit, Log: v.kind.viewers.cfg.Log}
	o.ProgramDir = v.kind.viewers.cfg.ProgramDir
	v.startCodecTask(ctx, func(ctx context.Context) codecResult {
		c, err := v.kind.viewers.cfg.Video(ctx, o)
		return codecResult{coder: c, err: err}
	})
}

// handleCodecResult adopts a started coder, or sends an encoded frame.
func (v *viewer) handleCodecResult(ctx context.Context, now time.Time, result codecResult) error {
	m := v.motion
	switch {
	case result.coder != nil: // the video takes the region over from the tiles
		m.coder = result.coder
		m.region = m.choice.Region
		v.encoder.Forget(m.region) // the tile encoder no longer knows the page's pixels there
		v.damage.clearCells(m.region)
		m.damage = newDamageMap(m.region.Size())
		m.damage.add(image.Rectangle{Max: m.region.Size()})
		return nil
	case errors.Is(result.err, context.Canceled): // updateVideo has cancelled an obsolete task
		return nil
	case result.err != nil: // after any failure the session continues without video
		reason := words.VideoFailed.Say(result.err.Error())
		if errors.Is(result.err, codec.ErrMissing) {
			reason = words.NoCodecs.Say()
		}
		v.noVideoReason = &reason
		v.kind.viewers.cfg.Log.Warn("video ended", "session", v.request.ID.String(), "error", result.err)
		v.queueNote(reason)
		return nil
	case len(result.packet.Bytes) == 0: // the codec has skipped this frame
		return nil
	}

	m.quarters = result.packet.Quarters
	// A replay of a recording begins at a seek point, which must be followed by a key frame.
	if result.packet.Key && v.recorder.seekPointDue(now) {
		v.recordSeekPoint(now)
	}

	frame, err := v.encoder.Video(uint32(result.at.Milliseconds()), byte(m.choice.Codec), m.region, result.packet.Key, result.packet.Bytes) // wraps after 49 days
	if err != nil {
		return err
	}
	const isVideo = true
	return v.sendFrame(ctx, now, frame, isVideo)
}

// encodeVideoFrame grabs the damage in the video region, and starts encoding it in the background.
func (v *viewer) encodeVideoFrame(ctx context.Context, now time.Time) error {
	m := v.motion
	m.clock.recordGrab(now)
	v.mu.Lock()
	v.frames.bandwidth.dropSavings()
	v.mu.Unlock()

	for _, r := range m.damage.takeRects() {
		pixels, err := v.display.Grab(r.Add(m.region.Min).Add(v.region.Min))
		if err != nil {
			return err
		}
		if err := m.coder.Lay(r, pixels, 4*r.Dx()); err != nil {
			return fmt.Errorf("film: %w", err)
		}
	}

	m.coder.SetBitrate(m.choice.Kbit)
	at := now.Sub(v.startedAt)
	coder := m.coder
	needsKeyFrame := v.recorder.seekPointDue(now)
	v.startCodecTask(ctx, func(ctx context.Context) codecResult {
		packet, err := coder.Encode(ctx, at, needsKeyFrame)
		return codecResult{packet: packet, at: at, err: err}
	})
	return nil
}

// describeEncoding records in q whether the picture is sent as video or without loss, and why.
func (v *viewer) describeEncoding(q *warrenv1.ScreenQuality) {
	m := v.motion
	q.Mode = "lossless"
	q.Codec = "zstd"
	if v.chooseTileCodec() == tiles.CodecPredicted {
		q.Codec = "predicted"
	}
	reasons := []words.Sentence{m.choice.Why}
	switch {
	case !m.region.Empty():
		q.Mode = "video"
		q.Codec = m.choice.Codec.String()
		if m.quarters > 0 && m.quarters < 4 {
			reasons = append(reasons, words.FewerPixels.Say(strconv.Itoa(25*m.quarters)))
		}
	case v.noVideoReason != nil:
		reasons[0] = *v.noVideoReason
	}

	// The reasons are sent twice: in English (Why), and in translatable form (Said).
	for i, reason := range reasons {
		if i > 0 {
			q.Why += "; "
		}
		q.Why += reason.String()
		q.Said = append(q.Said, sentenceToProto(reason))
	}
}
