# Builds zabsim-junit with the binaries of three platforms. With `publish`, signs it and uploads it
# to Maven Central's portal, where a person completes the release.
#
# Publishing needs a verified namespace for the groupId in pom.xml, and the secrets below.
name: release-maven
on:
  workflow_dispatch:
    inputs:
      publish:
        description: Upload to Maven Central
        type: boolean
        default: false
permissions:
  contents: read
jobs:
  binary:
    strategy:
      matrix:
        # The platform names are those of Binary.java. An old Ubuntu keeps the glibc version low.
        include:
          - { runner: ubuntu-22.04, platform: linux-x86_64 }
          - { runner: ubuntu-22.04-arm, platform: linux-aarch64 }
          - { runner: macos-latest, platform: macosx-aarch64 }
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v7
      - uses: dtolnay/rust-toolchain@stable
      - run: cargo install --locked --path scenarios --root installed
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.platform }}
          path: installed/bin/zabsim

  jar:
    needs: binary
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          path: sim/integrations/java/binaries
      # Artifacts lose their file modes.
      - run: chmod +x sim/integrations/java/binaries/*/zabsim
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
          server-id: central
          server-username: CENTRAL_USERNAME
          server-password: CENTRAL_PASSWORD
      - run: tests/clients/maven/run --zabsim sim/integrations/java/binaries/linux-x86_64/zabsim
      - run: tests/clients/maven/run --slow --zabsim sim/integrations/java/binaries/linux-x86_64/zabsim
      - run: mvn -B -f sim/integrations/java package
      - uses: actions/upload-artifact@v7
        with:
          name: zabsim-junit
          path: sim/integrations/java/target/*.jar
      - if: inputs.publish
        run: |
          url=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
          sed -i "s|<repository.url><|<repository.url>$url<|" sim/integrations/java/pom.xml
          mvn -B -f sim/integrations/java -Prelease -Dgpg.signer=bc deploy
        env:
          CENTRAL_USERNAME: ${{ secrets.CENTRAL_USERNAME }}
          CENTRAL_PASSWORD: ${{ secrets.CENTRAL_PASSWORD }}
          MAVEN_GPG_KEY: ${{ secrets.MAVEN_GPG_KEY }}
          MAVEN_GPG_PASSPHRASE: ${{ secrets.MAVEN_GPG_PASSPHRASE }}
