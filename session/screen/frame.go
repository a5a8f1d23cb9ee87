package screen

import (
	"context"
	"image"
	"time"

	"warren/session"
	"warren/session/screen/tiles"
)

const (
	// maxPredictedRate is the link's rate, in bytes a second, up to which tiles are predicted. On a
	// faster link a weak processor would take longer than the bytes that it saves.
	maxPredictedRate = 20_000_000 / 8
	// bandHeight is how many rows of a backlog are grabbed at a time.
	bandHeight = cellSize
)

// A viewer is one remote desktop session. It sends the repainted areas of the display (the damage)
// as frames. A frame holds either tiles, which are rectangles of losslessly compressed pixels, or
// video for a constantly changing region (v.motion). The frame window limits both.

// sendTiles grabs the damaged areas and sends one lossless frame, with as many of the changed
// pixels as the frame window allows. The rest stays marked as damaged, and is grabbed again next time.
func (v *viewer) sendTiles(ctx context.Context, now time.Time) error {
	budget := v.frameBudget(now)
	if budget == 0 {
		return nil
	}

	v.nextFrame = now.Add(v.grabInterval(now))
	rects := v.damage.takeRects()
	tileCodec := v.chooseTileCodec()
	if v.isBacklog && tileCodec == tiles.CodecPredicted {
		rects = cutIntoBands(rects)
	}

	v.encoder.Begin(budget, tileCodec)
	for i, r := range rects {
		pixels, err := v.display.Grab(r.Add(v.region.Min))
		if err != nil {
			return err
		}
		for _, unsent := range v.encoder.Add(r, pixels) {
			v.damage.add(unsent)
		}

		// Scrolling is detected only at the start of a frame, so a large rectangle is sent by
		// itself.
		needsOwnFrame := i == 0 && r.Dx()*r.Dy() >= ownFrameArea
		if v.encoder.Full() || needsOwnFrame {
			for _, unsent := range rects[i+1:] {
				v.damage.add(unsent)
			}
			break
		}
	}

	isFull := v.encoder.Full()

	millis := uint32(now.Sub(v.startedAt).Milliseconds()) // wraps after 49 days
	// The picture is complete, and exact, if nothing remains to be sent and no part is video.
	complete := !v.damage.dirty && v.motion.region.Empty()
	frame, unsent, err := v.encoder.Finish(millis, complete)
	v.isBacklog = isFull || len(unsent) > 0
	for _, r := range unsent {
		v.damage.add(r)
	}
	if err != nil {
		return err
	}

	v.layoutChanges = 0 // the layout was stable for long enough to make a frame
	if v.damage.dirty { // send the rest as soon as the frame window allows
		v.nextFrame = now
	} else {
		v.motion.caughtUpAt = now
	}
	if frame == nil { // no pixel has really changed
		return nil
	}

	// The chooser switches to video if tiles use too much bandwidth. updateVideo reports any lag.
	const isLagging = false
	v.motion.chooser.Sent(now.Sub(v.startedAt), len(frame), isLagging)

	const isVideo = false
	if err := v.sendFrame(ctx, now, frame, isVideo); err != nil {
		return err
	}

	// A recording periodically needs the whole picture, from which a replay can begin.
	if v.motion.region.Empty() && v.recorder.seekPointDue(now) {
		v.recordSeekPoint(now)
	}
	return nil
}

// cutIntoBands cuts rectangles at every bandHeight rows of the picture. A backlog takes many frames
// on a slow link, and each of them then grabs and searches little more than it sends.
func cutIntoBands(rects []image.Rectangle) (bands []image.Rectangle) {
	for _, r := range rects {
		for !r.Empty() {
			band := r
			band.Max.Y = min(r.Max.Y, (r.Min.Y/bandHeight+1)*bandHeight)
			bands = append(bands, band)
			r.Min.Y = band.Max.Y
		}
	}
	return bands
}

// sendFrame accounts for, records and sends an encoded frame of tiles or of video.
func (v *viewer) sendFrame(ctx context.Context, now time.Time, frame []byte, isVideo bool) error {
	v.mu.Lock()
	v.frames.recordSent(v.encoder.Number(), len(frame), isVideo, now)
	v.mu.Unlock()

	v.meter.bytes += len(frame)
	v.meter.frames++
	v.recorder.addFrame(v.encoder, isVideo)

	return splitFrame(frame, v.buffer, func(m []byte) error {
		v.buffer = m
		return v.sendMessage(ctx, m)
	})
}

// frameBudget returns how many bytes a frame of tiles may have now.
func (v *viewer) frameBudget(now time.Time) int {
	v.mu.Lock()
	defer v.mu.Unlock()
	if link, ok := v.stream.(session.Paced); ok {
		v.frames.link = link.Pace()
	}
	return v.frames.frameBudget(now)
}

func (v *viewer) grabInterval(now time.Time) time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.frames.grabInterval(now)
}

// chooseTileCodec returns prediction if the viewer decodes it, and the link or the viewer's limit
// is so slow that the bytes saved are worth the processor time on both sides.
func (v *viewer) chooseTileCodec() byte {
	v.mu.Lock()
	defer v.mu.Unlock()

	link := v.frames.link
	isSlowLink := link.RoundTrip >= longPath && link.Rate < maxPredictedRate
	limit := v.frames.bandwidth.limit
	hasLowLimit := limit > 0 && limit < maxPredictedRate
	if v.decodesPredicted && (isSlowLink || hasLowLimit) {
		return tiles.CodecPredicted
	}
	return tiles.CodecZstd
}

// canEncodeVideo reports whether the frame window allows encoding another video frame.
func (v *viewer) canEncodeVideo(now time.Time) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.frames.canEncodeVideo(now)
}

// videoSendTime returns when the bandwidth limit allows sending the pending video frame.
func (v *viewer) videoSendTime(now time.Time) time.Time {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.frames.bandwidth.earliestSend(len(v.motion.pending.packet.Bytes), now)
}
