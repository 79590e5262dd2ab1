package awsapi

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestARotatedAccessKeyIsUsedWithoutARestart(t *testing.T) {
	folder := t.TempDir()
	t.Setenv(KeyFolderVariable, folder)

	synctest.Test(t, func(t *testing.T) {
		cfg, err := NewPool(0).loadConfig(t.Context(), Options{Region: "us-east-1"})
		if err != nil {
			t.Fatal(err)
		}

		for _, want := range []string{"first", "second"} {
			for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"} {
				if err := os.WriteFile(filepath.Join(folder, name), []byte(want+"\n"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(keyLifetime)

			got, err := cfg.Credentials.Retrieve(t.Context())
			if err != nil || got.AccessKeyID != want || got.SecretAccessKey != want {
				t.Errorf("got the key %q and the error %v, want %q", got.AccessKeyID, err, want)
			}
		}
	})
}
