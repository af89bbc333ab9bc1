//! The attribute [`macro@async_impl`] ([design](../../../docs/design/code-layout.md#async-methods)). Pure.
//!
//! Never here: `lake-workspace-hack`, which would compile all dependencies a second time, for the compiler's host.

use proc_macro::TokenStream;
use quote::{format_ident, quote};
use syn::visit_mut::{self, VisitMut};
use syn::{
    Error, FnArg, Ident, ImplItem, ImplItemFn, ItemImpl, Lifetime, Path, Receiver, ReceiverKind, ReturnType, TypePath,
    TypeReference, parse_macro_input, parse_quote,
};

/// As `#[async_trait]` on the implementation of a trait, for methods without generic parameters.
///
/// It compiles seconds faster for each method whose future can reach a plan or an expression of DataFusion.
#[proc_macro_attribute]
pub fn async_impl(_: TokenStream, item: TokenStream) -> TokenStream {
    expand(parse_macro_input!(item as ItemImpl)).unwrap_or_else(|error| error.into_compile_error().into())
}

fn expand(mut block: ItemImpl) -> syn::Result<TokenStream> {
    let Some((path, _)) = block.trait_.clone() else {
        return Err(Error::new_spanned(&block.self_ty, "expected the implementation of a trait"));
    };
    let name = |item: &ImplItem| if let ImplItem::Type(item) = item { Some(item.ident.clone()) } else { None };
    let mut associated = AssociatedTypes { path, names: block.items.iter().filter_map(name).collect() };
    let mut inherent = Vec::new();
    for item in &mut block.items {
        if let ImplItem::Fn(method) = item
            && method.sig.asyncness.is_some()
        {
            if !method.sig.generics.params.is_empty() {
                return Err(Error::new_spanned(&method.sig.generics, "a generic method needs #[async_trait]"));
            }
            associated.visit_impl_item_fn_mut(method);
            inherent.extend(delegate(method, &associated.path));
        }
    }
    let ((generics, _, bounds), self_type) = (block.generics.split_for_impl(), &block.self_ty);
    let expanded = quote! {
        #block

        #[allow(non_snake_case, clippy::too_many_arguments, clippy::type_complexity, reason = "the trait has chosen these")]
        impl #generics #self_type #bounds { #(#inherent)* }
    };
    Ok(expanded.into())
}

/// Gives `method` the signature that `async_trait` has declared. Returns two inherent methods: its body, and what boxes that.
fn delegate(method: &mut ImplItemFn, path: &Path) -> [ImplItemFn; 2] {
    let owner = path.segments.last().map(|segment| segment.ident.to_string()).unwrap_or_default();
    let [body_name, boxed_name] = ["", "_boxed"].map(|suffix| format_ident!("{owner}_{}{suffix}", method.sig.ident));
    let mut body = method.clone();
    body.sig.ident = body_name.clone();

    let mut arguments = Vec::new();
    for (position, input) in method.sig.inputs.iter_mut().enumerate() {
        arguments.push(match input {
            FnArg::Receiver(receiver) => Ident::from(receiver.self_token),
            FnArg::Typed(typed) => {
                let name = format_ident!("argument{position}");
                *typed.pat = parse_quote!(#name);
                name
            }
        });
    }
    let output = if let ReturnType::Type(_, output) = &method.sig.output { quote!(#output) } else { quote!(()) };
    method.sig.output =
        parse_quote!(-> ::std::pin::Pin<Box<dyn ::std::future::Future<Output = #output> + Send + 'future>>);
    method.sig.asyncness = None;
    method.attrs.retain(|attribute| attribute.path().is_ident("cfg"));

    let mut boxed = method.clone();
    boxed.sig.inputs.iter_mut().for_each(|input| ElidedLifetimes::Shared.visit_fn_arg_mut(input));
    (boxed.sig.ident, boxed.sig.generics) = (boxed_name.clone(), parse_quote!(<'future>));
    boxed.block = parse_quote!({ Box::pin(Self::#body_name(#(#arguments),*)) });

    let mut lifetimes = Vec::new();
    method.sig.inputs.iter_mut().for_each(|input| ElidedLifetimes::Numbered(&mut lifetimes).visit_fn_arg_mut(input));
    method.sig.generics = parse_quote!(<#(#lifetimes,)* 'future>);
    method.sig.generics.where_clause = parse_quote!(where #(#lifetimes: 'future,)* Self: 'future);
    method.block = parse_quote!({ Self::#boxed_name(#(#arguments),*) });
    [body, boxed]
}

/// Names the lifetimes that arguments leave out.
enum ElidedLifetimes<'a> {
    /// Each gets a name of its own. The compiler matches them with those of the trait by position.
    Numbered(&'a mut Vec<Lifetime>),
    /// The outermost ones become that of the future. Those behind a reference outlive it without a bound.
    Shared,
}

impl VisitMut for ElidedLifetimes<'_> {
    fn visit_lifetime_mut(&mut self, lifetime: &mut Lifetime) {
        match self {
            _ if lifetime.ident != "_" => {}
            Self::Shared => *lifetime = parse_quote!('future),
            Self::Numbered(all) => {
                lifetime.ident = format_ident!("life{}", all.len());
                all.push(lifetime.clone());
            }
        }
    }

    fn visit_receiver_mut(&mut self, receiver: &mut Receiver) {
        if let ReceiverKind::Reference(_, lifetime, _) = &mut receiver.kind {
            self.visit_lifetime_mut(lifetime.get_or_insert_with(|| parse_quote!('_)));
        }
    }

    fn visit_type_reference_mut(&mut self, reference: &mut TypeReference) {
        self.visit_lifetime_mut(reference.lifetime.get_or_insert_with(|| parse_quote!('_)));
        if let Self::Numbered(_) = self {
            self.visit_type_mut(&mut reference.elem);
        }
    }
}

/// Writes `Self::Name` with its trait, as an inherent method must.
struct AssociatedTypes {
    path: Path,
    names: Vec<Ident>,
}

impl VisitMut for AssociatedTypes {
    fn visit_type_path_mut(&mut self, written: &mut TypePath) {
        let path = &self.path;
        match self.names.iter().find(|name| *written == parse_quote!(Self::#name)) {
            Some(name) => *written = parse_quote!(<Self as #path>::#name),
            None => visit_mut::visit_type_path_mut(self, written),
        }
    }
}
