"""Follows docs/frameworks/go.md in empty projects. The modules come from this repository's last
commit by its git URL, and their dependencies from the module cache, so no network is needed.
Also runs the tests in libraries/, and the example for gin, with the modules of this folder."""

import os
import pathlib
import re
import subprocess
import sys
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

import servers  # noqa: E402
from framework_pages_test import PageCase, blocks, section  # noqa: E402
from places import Shards  # noqa: E402

HERE = pathlib.Path(__file__).resolve().parent
MODULE = "cloakroom.example/cloakroom.git/client/go"
DROP_IN = """package main
import ("net/http"; "net/http/httptest"; "os"; "github.com/redis/go-redis/v9"; %s)
func main() {
    client, mux := redis.NewClient(&redis.Options{Addr: os.Args[1]}), http.NewServeMux()
    %s
    mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { %s })
    handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
}"""
# Prints the session of a visitor's cookie, and then both cookies' sessions after a login.
GIN = """package main
import ("fmt"; "net/http"; "net/http/httptest"; "os"; "github.com/redis/go-redis/v9"; "%s"
    "github.com/gin-contrib/sessions"; "github.com/gin-gonic/gin")
func main() {
    gin.SetMode(gin.ReleaseMode)
    client, router := redis.NewClient(&redis.Options{Addr: os.Args[1]}), gin.New()
    mux := router
    %s
    router.POST("/cart", func(c *gin.Context) {
        sessions.Default(c).Set("cart", 3); sessions.Default(c).Save() })
    router.POST("/show", func(c *gin.Context) {
        fmt.Println(sessions.Default(c).Get("cart"), sessions.Default(c).Get("userID")) })
    post := func(path, cookie string) string {
        w, r := httptest.NewRecorder(), httptest.NewRequest("POST", path, nil)
        r.Header.Set("Cookie", cookie)
        handler.ServeHTTP(w, r)
        return w.Header().Get("Set-Cookie")
    }
    planted := post("/cart", "")
    post("/show", planted)
    post("/show", post("/login", planted))
    post("/show", planted)
}"""


def go(*args: str) -> str:
    return subprocess.check_output(["go", *args], text=True).strip()


class Install(PageCase):
    @classmethod
    def setUpClass(cls) -> None:
        go("-C", str(servers.ROOT / "client/go"), "mod", "download")
        cls.proxy = pathlib.Path(go("env", "GOMODCACHE"), "cache/download").as_uri()

    def setUp(self) -> None:
        super().setUp()
        home = self.folder.parent
        self.enterContext(mock.patch.dict(os.environ, {
            "REPOSITORY": servers.ROOT.as_uri(), "GIT_CONFIG_GLOBAL": str(home / "gitconfig"),
            "GOPROXY": self.proxy, "GOSUMDB": "off", "GOPRIVATE": "cloakroom.example",
            "GIT_ALLOW_PROTOCOL": "file:https",  # git turns the https URL into that of the file
            "CLOAKROOM_SERVER": str(servers.BUILD / "cloakroom-server")}))

    def test_example_installs_without_other_libraries_and_passes_its_test(self) -> None:
        self.follow(section("go.md"))
        self.check_with_curl()
        self.write("main_test.go", blocks(section("go.md", "Testing"))[0])
        self.execute_in_project("go", "test")
        self.assertNotRegex(self.execute_in_project("go", "mod", "graph"), "scs|gorilla")

    def test_example_works_with_the_cluster_client(self) -> None:
        shards = self.enterContext(Shards())
        addresses = [f"127.0.0.1:{node.client_port}" for node in shards.nodes]
        os.environ.update({f"NODE{number}": addresses[number] for number in (1, 2, 3)})
        client, = blocks(section("go.md", "A cluster"))
        client = re.sub(r'"10\.0\.0\.(\d):7379"', r'os.Getenv("NODE\1")', client)
        self.follow(re.sub(r"client := .*\n", client, section("go.md")))
        with mock.patch.object(self, "check_lifetimes"):  # it looks at a single server
            self.check_with_curl()
        self.assertEqual(shards.call("SESSION.REVOKE", "shop", "ana", "ALL"), 1)

    def check_drop_in(self, heading: str, imports: str, before: str, login: str) -> None:
        get, set_up, *_ = blocks(section("go.md", heading))
        self.write("main.go", DROP_IN % (imports, before + set_up, login))
        setting_up = blocks(section("go.md"), "sh")[0].rpartition("go get")[0]
        self.execute_in_project("bash", "-ec", f"{setting_up}{get}"
                                f"SECRET=key go run . 127.0.0.1:{self.server.port}")
        self.assertNotIn("replace", (self.folder / "go.mod").read_text())
        client = self.server.connect()
        self.addCleanup(client.close)
        self.assertEqual(client.call("SESSION.REVOKE", "shop", "42", "ALL"), 1)

    def test_store_for_scs_installs_and_saves_a_login(self) -> None:
        self.check_drop_in("scs", f'"{MODULE}/scsstore"; "github.com/alexedwards/scs/v2"',
                           "sessionManager := scs.New()\n",
                           'sessionManager.Put(r.Context(), "userID", 42)')

    def test_store_for_gorilla_installs_and_saves_a_login(self) -> None:
        self.check_drop_in("gorilla/sessions, gin and Echo", f'"{MODULE}/gorillastore"', "",
                           's, _ := store.Get(r, "sid"); s.Values["userID"] = 42; s.Save(r, w)')


class Libraries(PageCase):
    def test_other_projects_run_unchanged(self) -> None:
        self.execute_in_project("env", f"CLOAKROOM_SERVER={servers.BUILD / 'cloakroom-server'}",
                                "go", "test", "-C", str(HERE), "-count=1", "./libraries")

    def test_example_for_gin_renews_the_id_at_a_login(self) -> None:
        example = "".join(blocks(section("go.md", "gorilla/sessions, gin and Echo"), "go"))
        self.write("main.go", GIN % (f"{MODULE}/gorillastore", example))
        output = self.execute_in_project(
            "env", "SECRET=key", "go", "run", "-C", str(HERE), str(self.folder / "main.go"),
            f"127.0.0.1:{self.server.port}")
        self.assertEqual(output.splitlines(), ["3 <nil>", "3 42", "<nil> <nil>"])


if __name__ == "__main__":
    unittest.main()
