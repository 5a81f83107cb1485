// Command image packs Conclave's three programs into its container image. It needs no container engine and no root.
//
//	image save VERSION NAME:TAG FILE FOLDER    writes an archive that Docker, kind and containerd load
//	image push VERSION NAME:TAG FOLDER...      pushes one image for each folder, and prints the digest of their index
//	image check NAME...                        checks that the user may push to these repositories
//
// A folder holds node, operator and conclave for one architecture. The same programs and VERSION give the same
// digest, because the image records no time, owner or path of the machine that builds it. push uses Docker's saved
// logins and credential helpers. It adds the tag digest-HASH, and with --plain-http it accepts a registry without TLS.
//
// The Dockerfile describes the same image, and a test in test/e2e/dist compares the two. The Makefile and the scripts
// in tools call this command.
package main
