//! The limits of XPath. They are tested on the optimised library, whose stack frames are those of the product.

use hafen_cib::Cib;
use hafen_cib::xpath::{XPath, XPathErrorKind};

#[test]
fn the_longest_chain_of_operators_fits_the_stack_of_a_thread() {
    let cib = Cib::new();
    for operator in ["|", " or ", " + "] {
        let chain = |count| format!("/cib[{}]", vec!["/cib"; count].join(operator));
        assert_eq!(XPath::parse(&chain(30_000)).expect_err("long").kind, XPathErrorKind::Depth);
        assert!(XPath::parse(&chain(1001)).expect("at the limit").select(cib.document()).is_ok());
    }
}
