package main

import (
	"bytes"
	"context"
	"debug/elf"
	"encoding/binary"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
)

// executable returns the headers of a Linux program with one segment.
func executable(machine elf.Machine, segment elf.ProgType) []byte {
	header := elf.Header64{Machine: uint16(machine), Version: 1, Phoff: 64, Phentsize: 56, Phnum: 1}
	copy(header.Ident[:], elf.ELFMAG+"\x02\x01\x01")
	file, _ := binary.Append(nil, binary.LittleEndian, header)
	file, _ = binary.Append(file, binary.LittleEndian, elf.Prog64{Type: uint32(segment)})
	return file
}

func write(t *testing.T, path string, content []byte) {
	t.Helper()
	if err := os.WriteFile(path, content, 0o700); err != nil {
		t.Fatal(err)
	}
}

// programsFor returns a folder with the three programs.
func programsFor(t *testing.T, machine elf.Machine) string {
	folder := t.TempDir()
	for _, program := range programs {
		write(t, filepath.Join(folder, program), executable(machine, elf.PT_LOAD))
	}
	return folder
}

// startRegistry returns the name of an image in an empty registry.
func startRegistry(t *testing.T) string {
	t.Setenv("HOME", t.TempDir()) // The test must not use the developer's logins.
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String() + "/conclave:dev"
}

func mustPush(t *testing.T, reference string, folders ...string) string {
	t.Helper()
	var out bytes.Buffer
	if err := run(append([]string{"push", "v1.2.3", reference}, folders...), &out); err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(out.String())
}

func TestPushPrintsTheDigestOfBothArchitectures(t *testing.T) {
	reference := startRegistry(t)
	digest := mustPush(t, reference, programsFor(t, elf.EM_X86_64), programsFor(t, elf.EM_AARCH64))
	pinned, err := name.NewDigest(reference + "@" + digest)
	if err != nil {
		t.Fatal(err)
	}
	index, err := remote.Index(pinned)
	if err != nil {
		t.Fatal(err)
	}
	manifest, err := index.IndexManifest()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, image := range manifest.Manifests {
		got = append(got, image.Platform.String())
	}
	if want := []string{"linux/amd64", "linux/arm64"}; !slices.Equal(got, want) {
		t.Errorf("the index has the platforms %q, want %q", got, want)
	}
}

func TestRebuildLeavesATagOnTheEarlierImage(t *testing.T) {
	reference := startRegistry(t)
	first := mustPush(t, reference, programsFor(t, elf.EM_X86_64))
	second := mustPush(t, reference, programsFor(t, elf.EM_AARCH64))
	tag, err := name.NewTag(reference)
	if err != nil {
		t.Fatal(err)
	}
	for label, want := range map[string]string{"dev": second, "digest-" + first[len("sha256:"):][:12]: first} {
		if got, err := remote.Head(tag.Tag(label)); err != nil || got.Digest.String() != want {
			t.Errorf("the tag %s has %v, %v; want %s", label, got, err, want)
		}
	}
}

func TestPushNeedsConsentToPlainHTTP(t *testing.T) {
	address, _, _ := strings.Cut(startRegistry(t), "/")
	// The library takes a loopback address for plain HTTP, so the test gives the registry a host name.
	original := remote.DefaultTransport
	t.Cleanup(func() { remote.DefaultTransport = original })
	remote.DefaultTransport = &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}}
	args := []string{"v1.2.3", "k3d-registry:5000/conclave:dev", programsFor(t, elf.EM_X86_64)}
	err := run(append([]string{"push"}, args...), io.Discard)
	if err == nil || !strings.Contains(err.Error(), "PLAIN_HTTP=1") {
		t.Errorf("push = %v, want an error that names PLAIN_HTTP=1", err)
	}
	if err := run(append([]string{"push", "--plain-http"}, args...), io.Discard); err != nil {
		t.Errorf("push --plain-http = %v, want nil", err)
	}
}

func TestCheckFindsAMissingRepository(t *testing.T) {
	existing, _ := strings.CutSuffix(startRegistry(t), ":dev")
	// Amazon ECR answers like this.
	strict := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v2/" {
			http.Error(w, `{"errors": [{"code": "NAME_UNKNOWN"}]}`, http.StatusNotFound)
		}
	}))
	defer strict.Close()
	if err := run([]string{"check", existing}, io.Discard); err != nil {
		t.Errorf("check %s = %v, want nil", existing, err)
	}
	missing := strict.Listener.Addr().String() + "/charts/conclave"
	err := run([]string{"check", existing, missing}, io.Discard)
	if err == nil || !strings.Contains(err.Error(), missing) || !strings.Contains(err.Error(), "create the repository") {
		t.Errorf("check %s = %v, want an error with the repository and the remedy", missing, err)
	}
}

func TestLoginHintNamesDockerHubAsDockerDoes(t *testing.T) {
	tag, err := name.NewTag("docker.io/ann/conclave")
	if err != nil {
		t.Fatal(err)
	}
	err = pushError(tag, &transport.Error{StatusCode: http.StatusUnauthorized})
	if want := "docker login docker.io\n"; !strings.Contains(err.Error(), want) {
		t.Errorf("pushError() = %v, want %q", err, want)
	}
}

func TestDigestDependsOnlyOnContent(t *testing.T) {
	reference := startRegistry(t)
	want := mustPush(t, reference, programsFor(t, elf.EM_X86_64))
	other := programsFor(t, elf.EM_X86_64)
	node := filepath.Join(other, "node")
	if err := os.Chmod(node, 0o500); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(node, time.Time{}, time.Unix(1e9, 0)); err != nil {
		t.Fatal(err)
	}
	if got := mustPush(t, reference+"2", other); got != want {
		t.Errorf("with another folder, tag, mode and time, the digest is %s, want %s", got, want)
	}
	write(t, filepath.Join(other, "operator"), append(executable(elf.EM_X86_64, elf.PT_LOAD), 1))
	if got := mustPush(t, reference, other); got == want {
		t.Errorf("with a changed program, the digest is still %s", got)
	}
}

func TestBuildImageRefusesAProgramThatCannotStart(t *testing.T) {
	for want, content := range map[string][]byte{
		"is no Linux program":      []byte("#!/bin/sh\necho This is a script.\n"),
		"needs shared libraries":   executable(elf.EM_X86_64, elf.PT_INTERP),
		"for amd64 and for arm64":  executable(elf.EM_AARCH64, elf.PT_LOAD),
		"build it for amd64 or ar": executable(elf.EM_RISCV, elf.PT_LOAD),
	} {
		folder := programsFor(t, elf.EM_X86_64)
		write(t, filepath.Join(folder, "node"), content)
		if _, err := buildImage("v1.2.3", folder); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("buildImage() = %v, want an error with %q", err, want)
		}
	}
}
