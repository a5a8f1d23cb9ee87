package recordings

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"html"
	"io/fs"
	"time"

	"google.golang.org/protobuf/proto"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/node/fault"
	"warren/session/recording"
	"warren/web"
)

// pageStart is the format of the beginning of an exported desktop recording. The page may run only
// its own player, and can load nothing. The export holds the recorded frames rather than a video,
// because a video would blur text and need an encoder on this machine.
const pageStart = `<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; script-src 'sha256-%[1]s'">
<title>%[2]s</title>
<script type="module">%[3]s</script>
<main data-millis="%[4]d" data-chunks="%[5]d"><h1>%[2]s</h1><p>%[6]s</p></main>
`

// exportDesktop writes a desktop recording as one HTML page, which has a player and an element for
// each chunk. The player's source is in web/app/src/player.
func exportDesktop(ctx context.Context, out *bufio.Writer, r *reader, description *recordingv1.Recording) error {
	player, err := fs.ReadFile(web.Pages(), "player/player.js")
	if err != nil {
		return fault.New(fault.Internal, "this build of warren has no player for desktops").Try("a build by make build")
	}

	hash := sha256.Sum256(player)
	title := description.GetTechnician() + " on " + description.GetDevice()
	about := fmt.Sprintf("The session began at %s UTC. When it was exported, the recording was %s.",
		recording.Started(r.id).UTC().Format(time.DateTime), description.GetState())
	fmt.Fprintf(out, pageStart, base64.StdEncoding.EncodeToString(hash[:]), html.EscapeString(title), player,
		description.GetMillis(), len(r.chunks), html.EscapeString(about))

	var writeErr error
	index := 0
	_, err = r.readChunks(ctx, 0, func(events []recording.Event) bool {
		writeErr = writeChunk(out, r.chunks[index].Descriptor, events)
		index++
		return writeErr == nil
	})
	if err := cmp.Or(err, writeErr); err != nil {
		return err
	}
	return out.Flush()
}

func writeChunk(out *bufio.Writer, chunk recording.Descriptor, events []recording.Event) error {
	page := &recordingv1.ReadRecordingResponse{}
	for _, e := range events {
		page.Events = append(page.Events, &recordingv1.RecordedEvent{Millis: e.Millis, Kind: uint32(e.Kind), Data: e.Data})
	}
	encoded, err := proto.Marshal(page)
	if err != nil {
		return err
	}

	const element = `<script type="text/plain" data-from="%d" data-seek="%t">%s</script>` + "\n"
	_, err = fmt.Fprintf(out, element, chunk.From, chunk.Seek, base64.StdEncoding.EncodeToString(encoded))
	return err
}
