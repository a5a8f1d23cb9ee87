package secrets

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	continuityv1 "warren/api/warren/continuity/v1"
	"warren/api/warren/continuity/v1/continuityv1connect"
	"warren/internal/disk"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/problem"
	"warren/node/statedir"
)

// Nothing may be sealed to a recovery key that a controller has. So each controller says whether the key
// lies on it. Controllers and technicians' machines remember those answers, and controllers
// pass them on, so that they are known while a controller is down.

const (
	// locationFile has a LocateRecoveryKeyResponse with what this machine remembers.
	locationFile = "recovery-key-location"
	// The pauses between a controller's questions to the others, until all have denied having the key
	// and afterwards.
	locatePause    = 3 * time.Second
	locateRechecks = time.Minute
	// firstMachine is the Sequence of the machine on which the mesh was created.
	firstMachine = 1
)

// keyLocation is the last answer of each controller.
type keyLocation struct {
	mu sync.Mutex
	// known is nil until the file is read. It is replaced, never changed.
	known *continuityv1.LocateRecoveryKeyResponse
}

// knownLocation returns the answers about the present recovery key. The caller holds k.keyLocation.mu.
func (k *keeper) knownLocation() *continuityv1.LocateRecoveryKeyResponse {
	l := &k.keyLocation
	if l.known == nil {
		l.known = &continuityv1.LocateRecoveryKeyResponse{}
		if raw, err := os.ReadFile(k.Host.Machine.Files.Dir().Fleet(locationFile)); err != nil || proto.Unmarshal(raw, l.known) != nil {
			proto.Reset(l.known)
		}
	}
	if key := k.Host.Machine.Trust().RecoveryKey(); !bytes.Equal(l.known.GetKey(), key) {
		l.known = &continuityv1.LocateRecoveryKeyResponse{Key: key}
	}
	return l.known
}

func (k *keeper) lastAnswers() *continuityv1.LocateRecoveryKeyResponse {
	k.keyLocation.mu.Lock()
	defer k.keyLocation.mu.Unlock()
	return k.knownLocation()
}

// locateRecoveryKey returns the name of a controller that had the recovery key when it last answered.
// Creating a mesh leaves its first key on the first controller, so that one is returned as unanswered if
// it has never said anything about that key.
func (k *keeper) locateRecoveryKey() (holder, unanswered string) {
	log := k.Host.Machine.Trust()
	answers := k.lastAnswers().GetControllers()
	for _, id := range log.Controllers() {
		machine, _ := log.Device(id)
		switch answer := answers[id.String()]; {
		case answer.GetHasKey():
			return machine.Name, ""
		case answer == nil && machine.Sequence == firstMachine && log.HasFirstRecoveryKey():
			unanswered = machine.Name
		}
	}
	return "", unanswered
}

func (k *keeper) isKeyOffControllers() bool {
	holder, unanswered := k.locateRecoveryKey()
	return holder == "" && unanswered == ""
}

// askForRecoveryKey asks all controllers, and remembers what they say.
func (k *keeper) askForRecoveryKey(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, directory.OptionalWait)
	defer cancel()

	var asking sync.WaitGroup
	for _, id := range k.Host.Machine.Trust().Controllers() {
		asking.Go(func() {
			client := controller.Client(&http.Client{Transport: k.Host.Controllers.To(id)}, continuityv1connect.NewRecoveryKeyServiceClient)
			if response, err := client.Locate(ctx, &continuityv1.LocateRecoveryKeyRequest{}); err == nil {
				k.remember(id, response)
			}
		})
	}
	asking.Wait()
}

// remember takes a controller's own answer, and those that it passes on if they are newer.
func (k *keeper) remember(sender identity.NodeID, response *continuityv1.LocateRecoveryKeyResponse) {
	k.keyLocation.mu.Lock()
	defer k.keyLocation.mu.Unlock()
	known := k.knownLocation()
	if !bytes.Equal(response.GetKey(), known.GetKey()) {
		return
	}

	answers := map[string]*continuityv1.RecoveryKeyAnswer{}
	for _, id := range k.Host.Machine.Trust().Controllers() {
		answer := known.GetControllers()[id.String()]
		if offered := response.GetControllers()[id.String()]; id == sender || offered.GetTime() > answer.GetTime() {
			answer = offered
		}
		if answer != nil {
			answers[id.String()] = answer
		}
	}
	k.keyLocation.known = &continuityv1.LocateRecoveryKeyResponse{Key: known.GetKey(), Controllers: answers}

	agree := func(a, b *continuityv1.RecoveryKeyAnswer) bool { return a.GetHasKey() == b.GetHasKey() }
	if !maps.EqualFunc(answers, known.GetControllers(), agree) {
		raw, err := proto.Marshal(k.keyLocation.known)
		if err == nil {
			err = disk.Save(k.Host.Machine.Files.Dir().Fleet(locationFile), raw)
		}
		if err != nil && !disk.Unwritable(err) { // the node itself reports an unwritable disk
			k.Host.Machine.Log.Warn("the location of the recovery key was not saved", "err", err)
		}
	}
}

// watchRecoveryKey keeps a controller's knowledge of the other controllers current.
func (k *keeper) watchRecoveryKey(ctx context.Context) error {
	var askedAt time.Time
	for ctx.Err() == nil {
		hasOthers := slices.ContainsFunc(k.Host.Machine.Trust().Controllers(), func(id identity.NodeID) bool { return id != k.Host.Machine.ID })
		if hasOthers && (!k.isKeyOffControllers() || time.Since(askedAt) > locateRechecks) {
			k.askForRecoveryKey(ctx)
			askedAt = time.Now()
		}
		retry.Pause(ctx, locatePause)
	}
	return nil
}

// Locate implements RecoveryKeyService on a controller.
func (k *keeper) Locate(context.Context, *continuityv1.LocateRecoveryKeyRequest) (*continuityv1.LocateRecoveryKeyResponse, error) {
	known := k.lastAnswers()
	answers := maps.Collect(maps.All(known.GetControllers()))
	answers[k.Host.Machine.ID.String()] = &continuityv1.RecoveryKeyAnswer{HasKey: k.hasRecoveryKey(), Time: time.Now().UnixMilli()}
	return &continuityv1.LocateRecoveryKeyResponse{Key: known.GetKey(), Controllers: answers}, nil
}

// hasRecoveryKey reports whether the key lies in this state folder, or where warren init has saved it. A
// file that cannot be read may have it.
func (k *keeper) hasRecoveryKey() bool {
	if k.savedKeyFile() != "" {
		return true
	}

	machine := &k.Host.Machine
	text, err := os.ReadFile(machine.Files.Dir().Recovery())
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	key, _ := statedir.ReadRecoveryKey(text) // the file may have been emptied
	return key != nil && machine.Trust().CheckRecoveryKey(key) == nil
}

// savedKeyFile returns the file in which warren init has saved the present key, or "" once it is gone.
func (k *keeper) savedKeyFile() string {
	machine := &k.Host.Machine
	path := machine.Files.RecoveryKeyFile()
	if path == "" || !machine.Trust().HasFirstRecoveryKey() {
		return ""
	}

	err := machine.WithHostFiles(func() error {
		_, err := os.Lstat(path)
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return path
}

// savedKeyProblems names that file. The node itself reports a key in its state folder.
func (k *keeper) savedKeyProblems() []problem.Problem {
	if file := k.savedKeyFile(); file != "" {
		return []problem.Problem{problem.RecoveryKeyIn(file)}
	}
	return nil
}
