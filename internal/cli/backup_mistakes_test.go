package cli

import (
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/conclave-dev/conclave/internal/backup"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestBackupExplainsCommonMistakes(t *testing.T) {
	g := newAPIFixture(t)
	key, err := age.GenerateX25519Identity()
	g.check(err)
	var plain, encrypted strings.Builder
	g.check(backup.Write(&plain, backup.Header{FeatureLevel: 1}, config.NewState().Snapshot()))
	from, err := backup.NewReader(strings.NewReader(plain.String()))
	g.check(err)
	g.check(from.Pack(&encrypted, backup.Recipients{key.Recipient()}))
	g.save("plain", plain.String())
	g.save("encrypted", encrypted.String())
	g.save("key", utf16File(key.String()+"\r\n"))

	if got := g.want("backup verify encrypted --identity-file key", "", 0, "is intact"); got.err != "" {
		t.Errorf("unexpected warning: %s", got.err)
	}
	g.want("backup verify plain --identity-file key", "", 0, "is not encrypted")
	g.want("backup verify plain --checksum-only", "", exitFailure, "without --checksum-only")
	g.want("backup list .", "", 0, "name the backup file itself")
	for _, location := range []string{"s3:/bucket/p/", "S3:bucket", "s3//bucket/", "arn:aws:s3:::bucket"} {
		g.want("backup save "+location, "", exitUsage, "mistyped s3://")
	}
	for _, location := range []string{
		"backup@nas:/srv/", "backup@nas:cfg.gz", "backup@nas:", "nas:/srv/",
		"nas:~/cfg/", "sftp:nas:cfg/", "rclone:drive:cfg",
	} {
		g.want("backup save "+location, "", exitUsage, "names another machine")
		g.want("backup list "+location, "", exitUsage, "names another machine")
	}
	for _, location := range []string{"cfg-2026-01-02T03:04:05Z.gz", "cfg@03:04.gz", "./nas:/cfg.gz", "C:/cfg.gz"} {
		g.want("backup verify "+location, "", exitNotFound, "no such backup")
	}
}
