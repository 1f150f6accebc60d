# Packages, from the release tarball: `make deb` and `make rpm` leave them in the folder where they are built.
EXTRA_DIST += etc/packaging/collective.spec.in etc/packaging/debian/changelog.in etc/packaging/debian/control \
	etc/packaging/debian/copyright etc/packaging/debian/postinst etc/packaging/debian/postrm \
	etc/packaging/debian/preinst etc/packaging/debian/prerm etc/packaging/debian/rules etc/packaging/debian/triggers \
	etc/packaging/check-upgrade.sh
# `./bootstrap release` makes those that bundle etcd and the libraries.
EXTRA_DIST += etc/packaging/suites.sh etc/packaging/release/common.sh etc/packaging/release/keep-etcd.in \
	etc/packaging/release/parts.sh etc/packaging/release/pins etc/packaging/release/release.sh etc/packaging/release/rules \
	etc/packaging/release/newer.sh etc/packaging/release/patch-etcd.sh etc/packaging/release/sign.sh
PACKAGE_SUBST = $(SED) -e 's,@PACKAGE_VERSION[@],$(PACKAGE_VERSION),g'

.PHONY: deb rpm
deb: dist
	rm -rf deb && $(MKDIR_P) deb
	tar -C deb -xf $(distdir).tar.xz
	cp -R deb/$(distdir)/etc/packaging/debian deb/$(distdir)/debian
	cp $(srcdir)/etc/packaging/check-upgrade.sh deb/$(distdir)/debian
	date=`LC_ALL=C date -uR` && $(PACKAGE_SUBST) -e "s/@DATE[@]/$$date/" \
		$(srcdir)/etc/packaging/debian/changelog.in > deb/$(distdir)/debian/changelog
	cd deb/$(distdir) && MAKEFLAGS= DEB_BUILD_OPTIONS="noautodbgsym parallel=$(PACKAGE_JOBS)" dpkg-buildpackage -us -uc -b
	mv deb/*.deb . && rm -rf deb

# Where there is no database of packages, as on Debian, it can not be asked whether all is there.
rpm: dist
	rm -rf rpm && $(MKDIR_P) rpm/SOURCES
	cp $(distdir).tar.xz $(srcdir)/etc/packaging/check-upgrade.sh rpm/SOURCES
	$(PACKAGE_SUBST) $(srcdir)/etc/packaging/collective.spec.in > rpm/collective.spec
	nodeps=`rpm -q rpm >/dev/null 2>&1 || echo --nodeps` && \
		rpmbuild -bb $$nodeps --define '_topdir $(abs_builddir)/rpm' \
			--define '_smp_mflags -j$(PACKAGE_JOBS)' $(RPMBUILD_FLAGS) rpm/collective.spec
	mv rpm/RPMS/*/*.rpm . && rm -rf rpm

PACKAGE_JOBS = `nproc`
