package statedir

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
)

// Technician is a person's signing key, and the local user (UID) who may sign with it. Either Seed
// or Sealed is set.
type Technician struct {
	Seed   []byte
	Sealed *SealedKey
	UID    int
}

// SealedKey is a key that is encrypted with a passphrase. See package passphrase.
type SealedKey struct {
	Public ed25519.PublicKey `json:"public"`
	// Passphrase and Recovery are age-encrypted copies of the seed. Only admins have Recovery.
	Passphrase []byte `json:"passphrase"`
	Recovery   []byte `json:"recovery,omitempty"`
}

// Public returns the person's public key, or nil if t has no key.
func (t Technician) Public() ed25519.PublicKey {
	if t.Sealed != nil {
		return t.Sealed.Public
	}
	if len(t.Seed) != ed25519.SeedSize {
		return nil
	}
	public, _ := ed25519.NewKeyFromSeed(t.Seed).Public().(ed25519.PublicKey)
	return public
}

// technicianFile is the JSON form of Technician. A sealed key is stored in the "seed" field, so
// that older versions reject the file with an error. They would crash on a missing seed.
type technicianFile struct {
	Seed json.RawMessage `json:"seed"`
	UID  int             `json:"uid"`
}

// MarshalJSON implements json.Marshaler.
func (t Technician) MarshalJSON() ([]byte, error) {
	var key any = t.Seed
	if t.Sealed != nil {
		key = t.Sealed
	}

	seed, err := json.Marshal(key)
	if err != nil {
		return nil, err
	}
	return json.Marshal(technicianFile{seed, t.UID})
}

// UnmarshalJSON implements json.Unmarshaler.
func (t *Technician) UnmarshalJSON(data []byte) error {
	var file technicianFile
	if err := json.Unmarshal(data, &file); err != nil {
		return err
	}

	*t = Technician{UID: file.UID}
	var key any = &t.Seed
	if len(file.Seed) > 0 && file.Seed[0] == '{' {
		key = &t.Sealed
	}
	if json.Unmarshal(file.Seed, key) != nil || len(t.Public()) != ed25519.PublicKeySize {
		return errors.New("it holds no technician's key")
	}
	return nil
}

// Technician reads the technician's key. The error is fs.ErrNotExist if there is none.
func (f Files) Technician() (Technician, error) {
	var t Technician
	return t, f.readJSON(f.dir.TechnicianKey(), &t)
}

// SaveTechnician stores a technician's key.
func (f Files) SaveTechnician(t Technician) error {
	return f.writeJSON(f.dir.TechnicianKey(), t)
}

// ReplaceTechnician saves the key twice, to overwrite the file's previous generation too. No copy
// then remains unencrypted or under a former passphrase.
func (f Files) ReplaceTechnician(t Technician) error {
	if err := f.SaveTechnician(t); err != nil {
		return err
	}
	return f.SaveTechnician(t)
}
