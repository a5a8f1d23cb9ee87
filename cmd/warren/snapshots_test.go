package main

import (
	"testing"
	"time"
)

func TestAnAccessKeyIsReadAsPeopleSaveIt(t *testing.T) {
	for _, text := range []string{
		"AKIA1\nse/cr+et", "AKIA1\r\nse/cr+et\r\n", "AKIA1:se/cr+et", "Access key ID,Secret access key\r\nAKIA1,se/cr+et\r\n",
		"[default]\naws_secret_access_key = se/cr+et\naws_access_key_id=AKIA1\nregion = eu-west-1\n",
		"export AWS_ACCESS_KEY_ID='AKIA1'\nexport AWS_SECRET_ACCESS_KEY=\"se/cr+et\"\n",
	} {
		if got, err := parseAccessKey(text); string(got) != "AKIA1:se/cr+et" {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
	for _, text := range []string{
		"", "AKIA1", "\xff\xfeA\x00\n\x00b\x00", "[a]\naws_access_key_id=1\naws_secret_access_key=2\n[b]\naws_access_key_id=3\naws_secret_access_key=4",
		"aws_access_key_id=1\naws_secret_access_key=2\naws_session_token=3",
	} {
		if got, err := parseAccessKey(text); err == nil {
			t.Errorf("%q was taken for %q", text, got)
		}
	}
}

func TestATimeFindsTheBackupThatIsShownWithIt(t *testing.T) {
	now := time.Date(2027, 1, 15, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"2027-01-10": "2027-01-10T23:59:59.999Z", "2027-01-10 02:00": "2027-01-10T02:00:59.999Z", "2027-01-10T02:00:07+01:00": "2027-01-10T01:00:07.999Z",
		"2027-01-10T02:00:07.250Z": "2027-01-10T02:00:07.250Z", "3d": "2027-01-12T12:00:00.000Z",
	} {
		if got, err := parseBackupTime(text, now); fine(millis(got)) != want {
			t.Errorf("%s is %s, %v; want %s", text, fine(millis(got)), err, want)
		}
	}
}
