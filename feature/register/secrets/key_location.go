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

// Nothing may be sealed to the recovery key while that key is stored on a controller, which could
// then open the secret. Each controller therefore answers whether it has the key. Controllers and
// technicians' machines remember those answers. Controllers also pass on each other's answers, so
// that an answer is known while its controller is down.

const (
	// locationFile stores the remembered answers, as a LocateRecoveryKeyResponse.
	locationFile = "recovery-key-location"
	// A controller asks the others every locateInterval until the key is known to be on none of
	// them, and every recheckInterval afterwards.
	locateInterval  = 3 * time.Second
	recheckInterval = time.Minute
	// firstMachineSequence is the Sequence, in the trust log, of the machine on which the mesh was
	// created.
	firstMachineSequence = 1
)

// keyLocation remembers each controller's last answer to whether it has the recovery key.
type keyLocation struct {
	mu sync.Mutex
	// answers is nil until locationFile has been read. The message is replaced, never changed.
	answers *continuityv1.LocateRecoveryKeyResponse
}

// lastAnswersLocked returns the remembered answers. It forgets them if the mesh's recovery key has
// been replaced. The caller holds v.keyLocation.mu.
func (v *vault) lastAnswersLocked() *continuityv1.LocateRecoveryKeyResponse {
	l := &v.keyLocation
	if l.answers == nil {
		l.answers = &continuityv1.LocateRecoveryKeyResponse{}
		if raw, err := os.ReadFile(v.Host.Machine.Files.Dir().Fleet(locationFile)); err != nil || proto.Unmarshal(raw, l.answers) != nil {
			proto.Reset(l.answers)
		}
	}

	if key := v.Host.Machine.Trust().RecoveryKey(); !bytes.Equal(l.answers.GetKey(), key) {
		l.answers = &continuityv1.LocateRecoveryKeyResponse{Key: key}
	}
	return l.answers
}

func (v *vault) lastAnswers() *continuityv1.LocateRecoveryKeyResponse {
	v.keyLocation.mu.Lock()
	defer v.keyLocation.mu.Unlock()
	return v.lastAnswersLocked()
}

// locateRecoveryKey returns, as holder, the name of a controller that had the recovery key when it
// last answered.
//
// If there is none, the key may still be on the first controller, because creating a mesh leaves
// the first key there. If that controller has never answered about that key, its name is returned
// as unconfirmed.
func (v *vault) locateRecoveryKey() (holder, unconfirmed string) {
	log := v.Host.Machine.Trust()
	answers := v.lastAnswers().GetControllers()

	for _, id := range log.Controllers() {
		machine, _ := log.Device(id)
		switch answer := answers[id.String()]; {
		case answer.GetHasKey():
			return machine.Name, ""
		case answer == nil && machine.Sequence == firstMachineSequence && log.HasFirstRecoveryKey():
			unconfirmed = machine.Name
		}
	}
	return "", unconfirmed
}

func (v *vault) isKeyOffControllers() bool {
	holder, unconfirmed := v.locateRecoveryKey()
	return holder == "" && unconfirmed == ""
}

// queryKeyLocation asks all controllers whether they have the recovery key, and records their
// answers.
func (v *vault) queryKeyLocation(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, directory.OptionalWait)
	defer cancel()

	var asking sync.WaitGroup
	for _, id := range v.Host.Machine.Trust().Controllers() {
		asking.Go(func() {
			client := controller.Client(&http.Client{Transport: v.Host.Controllers.To(id)}, continuityv1connect.NewRecoveryKeyServiceClient)
			if response, err := client.Locate(ctx, &continuityv1.LocateRecoveryKeyRequest{}); err == nil {
				v.recordAnswers(id, response)
			}
		})
	}
	asking.Wait()
}

// recordAnswers records the response of the controller sender. The sender's answer about itself
// always replaces the remembered one. Answers that it passes on for other controllers do so only if
// they are newer.
func (v *vault) recordAnswers(sender identity.NodeID, response *continuityv1.LocateRecoveryKeyResponse) {
	v.keyLocation.mu.Lock()
	defer v.keyLocation.mu.Unlock()

	known := v.lastAnswersLocked()
	if !bytes.Equal(response.GetKey(), known.GetKey()) {
		return
	}

	answers := map[string]*continuityv1.RecoveryKeyAnswer{}
	for _, id := range v.Host.Machine.Trust().Controllers() {
		answer := known.GetControllers()[id.String()]
		if offered := response.GetControllers()[id.String()]; id == sender || offered.GetTime() > answer.GetTime() {
			answer = offered
		}
		if answer != nil {
			answers[id.String()] = answer
		}
	}
	v.keyLocation.answers = &continuityv1.LocateRecoveryKeyResponse{Key: known.GetKey(), Controllers: answers}

	// Save the answers, unless only their times have changed.
	agree := func(a, b *continuityv1.RecoveryKeyAnswer) bool { return a.GetHasKey() == b.GetHasKey() }
	if !maps.EqualFunc(answers, known.GetControllers(), agree) {
		raw, err := proto.Marshal(v.keyLocation.answers)
		if err == nil {
			err = disk.Save(v.Host.Machine.Files.Dir().Fleet(locationFile), raw)
		}
		if err != nil && !disk.Unwritable(err) { // the node itself reports an unwritable disk
			v.Host.Machine.Log.Warn("the location of the recovery key was not saved", "err", err)
		}
	}
}

// watchRecoveryKey runs on a controller, and regularly asks the other controllers whether they have
// the recovery key.
func (v *vault) watchRecoveryKey(ctx context.Context) error {
	var askedAt time.Time
	for ctx.Err() == nil {
		hasOthers := slices.ContainsFunc(v.Host.Machine.Trust().Controllers(), func(id identity.NodeID) bool { return id != v.Host.Machine.ID })
		if hasOthers && (!v.isKeyOffControllers() || time.Since(askedAt) > recheckInterval) {
			v.queryKeyLocation(ctx)
			askedAt = time.Now()
		}
		retry.Pause(ctx, locateInterval)
	}
	return nil
}

// Locate implements RecoveryKeyService on a controller. It returns this controller's own answer,
// and the remembered answers of the others.
func (v *vault) Locate(context.Context, *continuityv1.LocateRecoveryKeyRequest) (*continuityv1.LocateRecoveryKeyResponse, error) {
	known := v.lastAnswers()
	answers := maps.Collect(maps.All(known.GetControllers()))
	answers[v.Host.Machine.ID.String()] = &continuityv1.RecoveryKeyAnswer{HasKey: v.hasRecoveryKey(), Time: time.Now().UnixMilli()}
	return &continuityv1.LocateRecoveryKeyResponse{Key: known.GetKey(), Controllers: answers}, nil
}

// hasRecoveryKey reports whether the recovery key is in this machine's state folder, or in the file
// that "warren init" has saved. A file that cannot be read is assumed to hold the key.
func (v *vault) hasRecoveryKey() bool {
	if v.savedKeyFile() != "" {
		return true
	}

	machine := &v.Host.Machine
	text, err := os.ReadFile(machine.Files.Dir().Recovery())
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	key, _ := statedir.ReadRecoveryKey(text) // the file may have been emptied
	return key != nil && machine.Trust().CheckRecoveryKey(key) == nil
}

// savedKeyFile returns the path of the file in which "warren init" has saved the recovery key. It
// returns "" if that file is gone, or the key has been replaced.
func (v *vault) savedKeyFile() string {
	machine := &v.Host.Machine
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

// savedKeyProblems reports a problem while the file of savedKeyFile exists. A key in the state
// folder is reported by the node itself.
func (v *vault) savedKeyProblems() []problem.Problem {
	if file := v.savedKeyFile(); file != "" {
		return []problem.Problem{problem.RecoveryKeyIn(file)}
	}
	return nil
}
