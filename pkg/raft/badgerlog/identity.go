package badgerlog

import (
	"bufio"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// ErrNotFormatted means that a directory is empty or doesn't exist. Format prepares it.
var ErrNotFormatted = errors.New("the data directory is not formatted")

// Identity identifies a member for the lifetime of its data directory.
type Identity struct {
	// Member is the random ID that was chosen when the directory was formatted.
	Member raft.MemberID
	// ClusterID names the cluster that the directory belongs to: 1 to 128
	// bytes.
	ClusterID string
	// Name is the node's name: 1 to 253 bytes.
	Name string
}

const (
	identityFile = "identity"
	// identityFormat is the version of the whole directory's layout. An encrypted
	// directory has sealedIdentityFormat.
	identityFormat       = 3
	sealedIdentityFormat = 4
	identityTitle        = "conclave data directory, format "
	// identityBytesMax limits how much of an identity file is read.
	identityBytesMax = 4 << 10

	clusterIDBytesMax = 128
	nameBytesMax      = 253
)

// Validate returns an error if the identity is incomplete.
func (id Identity) Validate() error {
	switch {
	case id.Member == raft.NoMember:
		return errors.New("identity: the member ID is missing")
	case id.ClusterID == "" || len(id.ClusterID) > clusterIDBytesMax:
		return fmt.Errorf("identity: the cluster ID %q is not 1 to %d bytes long", id.ClusterID, clusterIDBytesMax)
	case id.Name == "" || len(id.Name) > nameBytesMax:
		return fmt.Errorf("identity: the name %q is not 1 to %d bytes long", id.Name, nameBytesMax)
	}
	return nil
}

// NewMemberID returns a random member ID. Each directory gets its own, so a wiped disk is a
// new member.
func NewMemberID() raft.MemberID {
	for {
		var b [8]byte
		rand.Read(b[:]) // Never returns an error: a failure ends the program.
		if id := raft.MemberID(binary.BigEndian.Uint64(b[:])); id != raft.NoMember {
			return id
		}
	}
}

// Format makes dir the data directory of a new member, and returns when the identity is
// durable. It creates dir if needed, and refuses a directory that isn't empty.
func Format(dir string, id Identity) error {
	if err := id.Validate(); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("create data directory: %w", err)
	}
	switch old, err := ReadIdentity(dir); {
	case err == nil:
		return fmt.Errorf("data directory %s already belongs to member %s of cluster %q", dir, old.Member, old.ClusterID)
	case !errors.Is(err, ErrNotFormatted):
		return err
	}
	lock, err := lockDirectory(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	// Another process may have formatted it since.
	if old, err := ReadIdentity(dir); err == nil {
		return fmt.Errorf("data directory %s already belongs to member %s of cluster %q", dir, old.Member, old.ClusterID)
	}
	// The identity comes last: a directory that has one is complete.
	err = errors.Join(
		replaceFile(filepath.Join(dir, startsFile), encodeStarts(0)),
		formatWatermark(dir, id))
	if err == nil {
		err = replaceFile(filepath.Join(dir, identityFile), id.encode())
	}
	if err != nil {
		return fmt.Errorf("format data directory %s: %w", dir, err)
	}
	return nil
}

// ReadIdentity returns the identity in dir. It changes nothing and needs no lock. It returns
// ErrNotFormatted if dir is missing or empty.
func ReadIdentity(dir string) (Identity, error) {
	path := filepath.Join(dir, identityFile)
	data, err := readAtMost(path, identityBytesMax)
	if errors.Is(err, os.ErrNotExist) {
		return Identity{}, missingIdentityError(dir)
	}
	if err != nil {
		return Identity{}, fmt.Errorf("read identity of data directory %s: %w", dir, err)
	}
	id, err := parseIdentity(string(data))
	if err != nil {
		return Identity{}, fmt.Errorf("identity file %s: %w", path, err)
	}
	return id, nil
}

// volumeEntries are names that file systems and storage servers put on an empty volume.
var volumeEntries = []string{
	"lost+found", ".snapshot", "~snapshot", ".snapshots", ".snap", ".snaps", ".zfs", ".ckpt", ".etc",
	".trashcan", "#recycle", "#snapshot", "@eaDir", "@Recycle", "@Recently-Snapshot",
	"aquota.user", "aquota.group", ".DS_Store", ".fseventsd", ".Spotlight-V100", ".Trashes", ".TemporaryItems",
}

// missingIdentityError returns the error for a directory without an identity file. It wraps ErrNotFormatted only
// if the directory is safe to format.
func missingIdentityError(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("read data directory: %w", err)
	}
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() == recoveryReady }) {
		return fmt.Errorf("a recovery of data directory %s was interrupted: the same command, node recover, finishes it", dir)
	}
	for _, e := range entries {
		if slices.Contains(volumeEntries, e.Name()) {
			continue
		}
		switch e.Name() {
		// Left by an interrupted Format.
		case lockFile, startsFile, startsFile + tempSuffix, watermarkName,
			watermarkName + tempSuffix, identityFile + tempSuffix:
		default:
			return fmt.Errorf("directory %s holds %q but no identity file, so it is not a data directory: "+
				"name an empty directory, or restore the identity file", dir, e.Name())
		}
	}
	return fmt.Errorf("%s: %w", dir, ErrNotFormatted)
}

// encode returns the content of the identity file: lines of text, followed by a line with their checksum.
func (id Identity) encode() []byte { return id.encodeAs(identityFormat) }

func (id Identity) encodeAs(format int) []byte {
	text := fmt.Sprintf("%s%d\nmember %s\ncluster %q\nname %q\n",
		identityTitle, format, id.Member, id.ClusterID, id.Name)
	return fmt.Appendf(nil, "%scrc %08x\n", text, crc32.Checksum([]byte(text), castagnoli))
}

// parseIdentity parses an identity file. It accepts only the exact output of encodeAs.
func parseIdentity(text string) (Identity, error) {
	var lines []string
	for scanner := bufio.NewScanner(strings.NewReader(text)); scanner.Scan(); {
		lines = append(lines, scanner.Text())
	}
	if len(lines) == 0 || !strings.HasPrefix(lines[0], identityTitle) {
		return Identity{}, errors.New("it is not the identity of a data directory; " +
			"restore the file from a copy, or replace the member if others have the data; otherwise restore a backup")
	}
	format, err := strconv.Atoi(strings.TrimPrefix(lines[0], identityTitle))
	if err == nil && format > sealedIdentityFormat {
		return Identity{}, fmt.Errorf("the directory has format %d and this program knows formats up to %d: run a newer version",
			format, sealedIdentityFormat)
	}
	if err == nil && format < identityFormat {
		return Identity{}, fmt.Errorf("the directory has format %d, of a version before the first release, and this program knows format %d and later: "+
			"empty the directory to start over", format, identityFormat)
	}
	var id Identity
	var member string
	if len(lines) == 5 {
		_, err = fmt.Sscanf(strings.Join(lines[1:4], "\n"), "member %s\ncluster %q\nname %q",
			&member, &id.ClusterID, &id.Name)
	}
	if err == nil {
		id.Member, err = raft.ParseMemberID(member)
	}
	// Encoding again and comparing verifies the checksum, and rejects any deviation that Sscanf tolerated.
	if err != nil || text != string(id.encodeAs(format)) {
		return Identity{}, fmt.Errorf("%w: restore the file from a copy, or replace the member", ErrDamaged)
	}
	return id, nil
}
