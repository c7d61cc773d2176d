"""Real servers with an authentication plugin."""

import shutil
import subprocess

import pytest
from raw_scenarios import jars, run_app, script

PROVIDER = """
public class Team extends org.apache.zookeeper.server.auth.IPAuthenticationProvider {
    public String getScheme() { return "team"; }
    public boolean isValid(String id) { return true; }
}
"""
CREATE = 'print(Session(server).call(CREATE, "/node", "", [(31, "{}", "ops")], 0))'


@pytest.mark.slow
def test_a_scheme_that_only_a_plugin_knows_is_undecided(project):
    project.write("plugin/Team.java", PROVIDER)
    plugin, libraries = project.directory / "plugin", f"{jars('3.9.5')}/*"
    subprocess.run([shutil.which("javac"), "-cp", libraries, plugin / "Team.java"], check=True)
    server = {"zookeeper": f"{libraries}:{plugin}", "configuration": {"authProvider.1": "Team"}}
    keys = {"servers": 1, "duration": "5s", "server": server}
    # The servers reject any other scheme, as the model expects.
    assert run_app(project, script(CREATE.format("other")), **keys) == ["-114"]
    project.scenario(script(CREATE.format("team")), **keys)
    report = " ".join(project.zabsim("run", "app.toml", code=6).split())
    assert 'the servers accepted the authentication scheme "team"' in report
